/** The kernel's files of a machine with AMD GPUs. All are made up, after the formats in Linux's `kfd_topology.c`, `kfd_process.c` and `amdgpu_fdinfo.c`. */
import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import type { GpuCapture } from '../../src/gpu/index.ts'

export const MiB = 1024 ** 2
export const GiB = 1024 ** 3

interface Card {
  readonly uniqueId?: string
  readonly hasKfd?: boolean
  /** Makes it an APU with these pools, of which ROCm uses `pool`. */
  readonly apu?: { readonly vram: number; readonly gtt: number; readonly pool: number }
}

/** GPU number `at` is `card<at>` on bus `at + 3`. */
export const addressOf = (at: number): string => `0000:0${at + 3}:00.0`
export const deviceOf = (at: number): string => `sys/class/drm/card${at}/device`
const gpuIdOf = (at: number): number => 41_000 + at

export class AmdTree {
  readonly root: string

  constructor(root = mkdtempSync(join(tmpdir(), 'populi-amd-'))) {
    this.root = root
  }

  /** Turns the device files into devices that every account may use, like `/dev/null`. Needs root. */
  withRealDevices(): this {
    const script = 'for file in kfd dri/*; do rm $file && mknod -m 666 $file c 1 3; done'
    execFileSync('sh', ['-c', script], { cwd: join(this.root, 'dev') })
    return this
  }

  write(folder: string, files: Readonly<Record<string, string | number>>): this {
    for (const [name, text] of Object.entries(files)) {
      const path = join(this.root, folder, name)
      mkdirSync(name.endsWith('/') ? path : dirname(path), { recursive: true })
      if (!name.endsWith('/')) writeFileSync(path, `${text}\n`)
    }
    return this
  }

  remove(path = ''): void {
    rmSync(join(this.root, path), { recursive: true, force: true })
  }

  card(at: number, { uniqueId, hasKfd = true, apu }: Card = {}): this {
    const render = `renderD${128 + at}`
    this.write('dev', { [`dri/${render}`]: '' }).write(deviceOf(at), {
      uevent: `DRIVER=amdgpu\nPCI_ID=1002:${apu ? '1586' : '744C'}\nPCI_SLOT_NAME=${addressOf(at)}`,
      vendor: '0x1002',
      revision: '0xc8',
      [`drm/${render}/dev`]: `226:${128 + at}`,
      mem_info_vram_total: apu?.vram ?? 24 * GiB,
      mem_info_vram_used: 300 * MiB,
      mem_info_gtt_total: apu?.gtt ?? 16 * GiB,
      mem_info_gtt_used: 20 * MiB,
      'power/control': 'auto',
      'power/runtime_status': 'active',
      gpu_busy_percent: 0,
      'hwmon/hwmon2/temp1_input': 41_000,
      'hwmon/hwmon2/power1_average': 17_000_000,
      ...(apu === undefined && { board_info: 'type : cem' }),
      ...(uniqueId !== undefined && { unique_id: uniqueId }),
    })
    this.write('usr/share/libdrm', {
      'amdgpu.ids': '744C,\tC8,\tAMD Radeon RX 7900 XTX\n744C,\tCC,\tAMD Radeon RX 7900 XT',
    })
    if (!hasKfd) return this
    const properties = {
      simd_count: 192,
      gfx_target_version: apu ? 110_501 : 110_000,
      location_id: (at + 3) * 256,
      domain: 0,
      drm_render_minor: 128 + at,
      unique_id: BigInt(`0x${uniqueId ?? 0}`),
    }
    return this.write('dev', { kfd: '' }).write('sys/class/kfd/kfd', {
      'proc/': '',
      'topology/nodes/0/properties': 'cpu_cores_count 16\nsimd_count 0',
      [`topology/nodes/${at + 1}/properties`]: Object.entries(properties)
        .map((field) => field.join(' '))
        .join('\n'),
      [`topology/nodes/${at + 1}/gpu_id`]: gpuIdOf(at),
      [`topology/nodes/${at + 1}/mem_banks/0/properties`]: `heap_type 1\nsize_in_bytes ${apu?.pool ?? 24 * GiB}`,
    })
  }

  /** A program of ROCm, which also has the render node open. */
  computes(pid: number, name: string, at: number, bytes: number): this {
    this.write(`sys/class/kfd/kfd/proc/${pid}`, {
      [`vram_${gpuIdOf(at)}`]: bytes,
      'queues/0/gpuid': gpuIdOf(at),
    })
    return this.opens(pid, name, at, `drm-client-id:\t${pid}\ndrm-memory-vram:\t${bytes / 1024} KiB`)
  }

  draws(pid: number, name: string, at: number, bytes: number): this {
    const memory = `drm-resident-vram:\t${bytes / MiB} MiB`
    return this.opens(pid, name, at, `drm-client-id:\t${pid}\n${memory}\ndrm-engine-gfx:\t981743 ns`)
  }

  opens(pid: number, name: string, at: number, lines: string, descriptor = 7): this {
    const info = `pos:\t0\ndrm-driver:\tamdgpu\ndrm-pdev:\t${addressOf(at)}\n${lines}`
    this.write(`proc/${pid}`, { comm: name, [`fdinfo/${descriptor}`]: info })
    return this.link(`proc/${pid}/fd/${descriptor}`, `/dev/dri/renderD${128 + at}`)
  }

  link(path: string, target: string): this {
    this.remove(path)
    mkdirSync(dirname(join(this.root, path)), { recursive: true })
    symlinkSync(target, join(this.root, path))
    return this
  }

  ends(pid: number): void {
    this.remove(`proc/${pid}`)
    this.remove(`sys/class/kfd/kfd/proc/${pid}`)
  }

  /** Makes this the machine of `populi gpus --capture`. */
  playBack({ files, links }: Pick<GpuCapture, 'files' | 'links'>): this {
    for (const [path, target] of Object.entries(links)) this.link(path, target)
    return this.write('', files)
  }
}
