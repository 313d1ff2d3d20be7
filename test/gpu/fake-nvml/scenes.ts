/**
 * Machines as public outputs of `nvidia-smi` show them. Each names its source on GitHub. Sizes that a source
 * lacks are made up, and so are the games and notebooks that stand beside an idle scene.
 */
const MiB = 1024n ** 2n
/** `NVML_VALUE_NOT_AVAILABLE` */
const NOT_AVAILABLE = 2n ** 64n - 1n

type Program = readonly [type: 'C' | 'G' | 'C+G', name: string, mib?: number]

export interface Scene {
  readonly uuid?: string
  readonly totalMib: number
  /** Memory in use that no listed program has. */
  readonly unlistedMib: number
  readonly programs: readonly Program[]
  readonly loadPercent?: number
  /** Calls that answer "not supported". */
  readonly lacks?: readonly string[]
}

/** charMlessMan80/workstation-config, docs/machine-facts.md. */
const kde: Scene = {
  totalMib: 16_376,
  unlistedMib: 360,
  loadPercent: 17,
  programs: [
    ['C+G', '/usr/bin/kwin_wayland', 85],
    ['G', '/usr/bin/plasma-keyboard', 130],
    ['G', '/usr/bin/Xwayland', 24],
    ['G', '/usr/bin/plasmashell', 145],
    ['G', '/usr/bin/xwaylandvideobridge', 3],
    ['G', '/usr/bin/rog-control-center', 44],
    ['G', '/usr/lib64/firefox/firefox', 273],
  ],
}
/** The page "Image Annotation" of SiMuR-UO's project WearablePerMed, without its ollama. */
const gnome: Scene = {
  totalMib: 32_607,
  unlistedMib: 97,
  programs: [
    ['G', '/usr/lib/xorg/Xorg', 213],
    ['C+G', '/usr/libexec/gnome-remote-desktop-daemon', 504],
    ['G', '/usr/bin/gnome-shell', 102],
    ['G', '/usr/libexec/xdg-desktop-portal-gnome', 147],
    ['G', '/usr/bin/nautilus', 368],
  ],
}
/** charMlessMan80/workstation-config, docs/dgpu-power.md. */
const laptop: Scene = { totalMib: 16_376, unlistedMib: 34, programs: [['C+G', '/usr/bin/kwin_wayland', 13]] }
/** ollama/ollama, issue 8963. */
const server: Scene = { totalMib: 32_768, unlistedMib: 3, programs: [] }
/** microsoft/wslg, issue 919. The memory is that of the Windows desktop. */
const wsl: Scene = { totalMib: 8192, unlistedMib: 2844, programs: [['G', '/Xwayland']] }

/** exo-explore/exo, issue 285, and XuehaiPan/nvitop, issue 168. The uuid is the example of NVIDIA/go-nvlib. */
export const JETSON: Scene = {
  uuid: '54d0709b-558d-5a59-9c65-0c5fc14a21a4',
  totalMib: 0,
  unlistedMib: 0,
  programs: [],
  lacks: [
    'nvmlDeviceGetMemoryInfo',
    'nvmlDeviceGetComputeRunningProcesses',
    'nvmlDeviceGetGraphicsRunningProcesses',
  ],
}

/** snowflakedb/ArcticTraining, pull request 345. */
const spark: Scene = { totalMib: 0, unlistedMib: 0, programs: [], lacks: ['nvmlDeviceGetMemoryInfo'] }

export const IDLE_SCENES: Readonly<Record<string, Scene>> = {
  KDE: kde,
  GNOME: gnome,
  // niri-wm/niri, issue 1962.
  niri: { totalMib: 24_564, unlistedMib: 60, programs: [['G', 'niri', 2560]] },
  // pop-os/cosmic-epoch, issue 3405.
  COSMIC: { totalMib: 8151, unlistedMib: 60, programs: [['G', 'cosmic-comp', 4000]] },
  'a hybrid laptop': laptop,
  'a server': server,
  WSL2: wsl,
  'a Jetson': JETSON,
  'a DGX Spark': spark,
  // maliit/keyboard, issue 226. The other programs are one here.
  'a laptop with half of 4 GiB in use': {
    totalMib: 4096,
    unlistedMib: 60,
    loadPercent: 17,
    programs: [
      ['G', 'maliit-keyboard', 374],
      ['G', 'kwin_wayland', 1625],
    ],
  },
  // NVIDIA/egl-wayland, issue 126: the programs add up to half of the used memory.
  'a card of 2 GiB': { totalMib: 2048, unlistedMib: 746, programs: [['G', 'Xwayland', 790]] },
  // hyprwm/Hyprland, issue 2302.
  'Hyprland on the other GPU': { totalMib: 4096, unlistedMib: 0, programs: [['G', 'Hyprland', 1]] },
  // NVIDIA/nvidia-docker, issue 1264.
  'a login screen': {
    totalMib: 4096,
    unlistedMib: 0,
    programs: [
      ['G', '/usr/lib/xorg/Xorg', 28],
      ['G', '/usr/bin/gnome-shell', 46],
    ],
  },
  // noonghunna/club-3090, issue 32.
  'WSL2 with a busy Windows desktop': { totalMib: 24_576, unlistedMib: 830, loadPercent: 9, programs: [] },
}

const beside = (scene: Scene, program: Program): Scene => ({
  ...scene,
  programs: [...scene.programs, program],
})

/** The driver of a Jetson lists no programs and no memory, so its owner cannot be seen. */
export const BUSY_SCENES: Readonly<Record<string, Scene>> = {
  'KDE with a game': beside(kde, ['C+G', 'Cyberpunk2077.exe', 9800]),
  'KDE with a notebook': beside(kde, ['C', '/usr/bin/python3', 386]),
  'GNOME with a game': { ...beside(gnome, ['G', 'dota2', 2600]), loadPercent: 90 },
  'a hybrid laptop with a notebook': beside(laptop, ['C', '/usr/bin/python3', 120]),
  'a server with a notebook': beside(server, ['C', '/usr/bin/python3', 20_480]),
  'WSL2 with a game in Windows': { ...wsl, totalMib: 24_564, unlistedMib: 19_968 },
  // Project-HAMi/HAMi, issue 700.
  'a container beside the training of another': {
    totalMib: 20_000,
    unlistedMib: 18_472,
    loadPercent: 73,
    programs: [],
  },
  // Syllo/nvtop, issue 426.
  'a DGX Spark with a model': beside(spark, ['C', 'python', 63_931]),
  // ollama/ollama, issue 11676.
  'a home server with Frigate': beside(beside(server, ['C', 'frigate.detector.onnx', 364]), [
    'C',
    'frigate.embeddings_manager',
    958,
  ]),
  // Nomadcxx/gSlapper, issue 7.
  'Hyprland with a video as its wallpaper': { ...beside(server, ['G', 'Hyprland', 7000]), loadPercent: 100 },
  'WSL2 with a notebook': beside(wsl, ['C', '/python3.11']),
}

/** The lines for `FakeDriver.write`. @param pids of living processes, one for each program. */
export function linesOf(scene: Scene, pids: readonly number[]): readonly string[] {
  const { uuid = 'GPU-11111111-aaaa', totalMib, unlistedMib, programs, loadPercent = 0, lacks = [] } = scene
  const usedMib = programs.reduce((sum, [, , mib = 0]) => sum + mib, unlistedMib)
  return [
    `device ${uuid} ${BigInt(totalMib) * MiB} ${BigInt(usedMib) * MiB} NVIDIA`,
    `set 0 utilization ${loadPercent} 0`,
    ...lacks.map((name) => `fail ${name} 3`),
    ...programs.flatMap(([type, name, mib], at) => {
      const process = `0 ${pids[at]} ${mib === undefined ? NOT_AVAILABLE : BigInt(mib) * MiB}`
      return [
        ...(type.includes('C') ? [`process ${process}`] : []),
        ...(type.includes('G') ? [`graphics ${process}`] : []),
        `name ${pids[at]} ${name}`,
      ]
    }),
  ]
}
