/**
 * Real container engines for tests and drills: rootless podman, Docker's daemon and a registry on loopback, with an account and an image
 * of their own. All of it runs in mount and network namespaces, so the machine's accounts and engines are not touched.
 */
import { type ChildProcess, execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readdirSync, readFileSync, readlinkSync } from 'node:fs'
import { chmod, mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { DrillFailure } from '../../drill/drill-failure.ts'
import { until } from '../../drill/waiting.ts'

export const ENGINES = ['podman', 'docker'] as const
export type EngineName = (typeof ENGINES)[number]

const ROOT = fileURLToPath(new URL('../../..', import.meta.url)).replace(/\/$/, '')
const TOOLS = join(ROOT, 'node_modules/.cache/docker/usr')
const NEEDED = [`${TOOLS}/sbin/dockerd`, '/usr/bin/podman', '/usr/bin/newuidmap', '/bin/busybox']
const PATH = `${TOOLS}/bin:${TOOLS}/sbin:/usr/sbin:/usr/bin:/sbin:/bin`
const STARTS_WITHIN_MS = 120_000

export const LAB_UID = 61_041
export const REGISTRY = '127.0.0.1:5000'
/** Has busybox and bash. */
export const IMAGE = `${REGISTRY}/tools:1`

/** The account gets the checkout even where a folder above it is private. */
const SET_UP = `
set -eu
mountpoint -q /run && [ "$3" = inside ] || mount -t tmpfs tmpfs /run
mount --make-rshared /
ip link set lo up
cd "$1"
# A copy of the whole folder, because a mount on a single file vanishes when the machine replaces that file.
cp -a /etc etc || :
echo "lab:x:${LAB_UID}:${LAB_UID}::$1/home:/bin/sh" >> etc/passwd
echo "lab:x:${LAB_UID}:" >> etc/group
echo lab:7000000:65536 | tee -a etc/subuid >> etc/subgid
mount --bind etc /etc
mkdir -p /run/user/lab /run/cdi /run/checkout
chown -R lab: home /run/user/lab
closed= at=$2
while [ "$at" != / ]; do [ -n "$(find "$at" -maxdepth 0 -perm -o+x)" ] || closed=$at; at=$(dirname "$at"); done
if [ -n "$closed" ] && [ "$closed" != "$2" ]; then
  mount --bind "$2" /run/checkout && mount -t tmpfs tmpfs "$closed" && mkdir -p "$2" && mount --bind /run/checkout "$2"
fi
mkdir -p image/bin image/etc && mkdir -m 1777 image/tmp && cp /bin/busybox /bin/bash image/bin
for name in $(/bin/busybox --list); do [ -e "image/bin/$name" ] || ln -s busybox "image/bin/$name"; done
cp --parents -L $(ldd /bin/bash | grep -o '/[^ ]*') image
tar -C image -cf image.tar .
`

const execute = promisify(execFile)

/** Why this machine cannot have a lab; `undefined` when it can try. */
export function labBlocker(): string | undefined {
  if (process.getuid?.() !== 0) return 'it needs root'
  return NEEDED.every(existsSync)
    ? undefined
    : 'the engines are missing: type `bootstrap/testbeds/containers/install.sh`'
}

export class EngineLab {
  /** Everybody may enter it. */
  readonly folder: string
  /** Set it before Docker starts, for containers with a network of their own. */
  hasDockerBridge = false
  private enter: readonly string[] = []
  private holder: ChildProcess | undefined
  private readonly servers: ChildProcess[] = []
  private dockerd: ChildProcess | undefined
  private frozen: readonly number[] = []

  private constructor(folder: string) {
    this.folder = folder
  }

  /** @param isInside this process has namespaces of its own already, as a drill has. */
  static async open(isInside = false): Promise<EngineLab> {
    // The sockets of the engines need a short path.
    const lab = new EngineLab(await mkdtemp('/tmp/populi-lab-'))
    try {
      await lab.setUp(isInside)
    } catch (thrown) {
      await lab.close()
      throw thrown
    }
    return lab
  }

  get home(): string {
    return join(this.folder, 'home')
  }

  /** Runs a command as the account when it is put before it. */
  get prefix(): readonly string[] {
    return [...this.enter, 'setpriv', `--reuid=${LAB_UID}`, `--regid=${LAB_UID}`, '--clear-groups']
  }

  get env(): Readonly<Record<string, string>> {
    return {
      PATH,
      HOME: this.home,
      USER: 'lab',
      TMPDIR: '/tmp',
      XDG_RUNTIME_DIR: '/run/user/lab',
      XDG_CONFIG_HOME: join(this.home, '.config'),
      XDG_DATA_HOME: join(this.home, 'data'),
      DOCKER_HOST: 'unix:///run/lab-docker.sock',
      NODE_COMPILE_CACHE: join(this.home, 'compile-cache'),
    }
  }

  /** @returns the standard output. */
  asAccount(argv: readonly string[]): Promise<string> {
    return this.run([...this.prefix, ...argv])
  }

  asRoot(argv: readonly string[], env: NodeJS.ProcessEnv = {}): Promise<string> {
    return this.run([...this.enter, ...argv], env)
  }

  /** The account becomes the owner of the folder and of all in it. */
  async give(folder: string): Promise<void> {
    await this.asRoot(['chown', '-R', 'lab:', folder])
  }

  /** Starts the engine, and gives it `IMAGE`. Rejects when this machine refuses the engine. */
  async start(engine: EngineName): Promise<void> {
    if (engine === 'docker') await this.startDocker()
    await this.asAccount([
      engine,
      'import',
      '--change',
      'ENV PATH=/bin',
      join(this.folder, 'image.tar'),
      IMAGE,
    ])
    await this.asAccount([engine, 'run', '--rm', '--init', '--network=host', IMAGE, 'true'])
  }

  async startRegistry(): Promise<void> {
    const settings = {
      version: '0.1',
      http: { addr: REGISTRY },
      storage: { filesystem: { rootdirectory: 'registry' } },
    }
    await writeFile(join(this.folder, 'registry.yml'), JSON.stringify(settings))
    this.serve(['docker-registry', 'serve', 'registry.yml'])
    await this.untilWorks('the registry', ['busybox', 'wget', '-qO-', `http://${REGISTRY}/v2/`])
  }

  /** Stops Docker's daemon, or the processes of podman that supervise containers. The containers go on. */
  freeze(engine: EngineName): void {
    this.frozen =
      engine === 'docker'
        ? [this.dockerd?.pid ?? []].flat()
        : pidsWhere((pid) => this.isOfAccount(pid) && /^(podman|conmon)\n$/.test(read(pid, 'comm')))
    for (const pid of this.frozen) signal(pid, 'SIGSTOP')
  }

  thaw(): void {
    for (const pid of this.frozen) signal(pid, 'SIGCONT')
    this.frozen = []
  }

  async close(): Promise<void> {
    this.thaw()
    const network = this.holder && namespaceOf(this.holder.pid ?? 0)
    const isOurs = (pid: number): boolean =>
      network === undefined ? this.isOfAccount(pid) : namespaceOf(pid) === network
    for (const server of this.servers) server.kill('SIGKILL')
    if (network !== namespaceOf(process.pid))
      await until('the processes of the lab have ended', STARTS_WITHIN_MS, () => {
        const left = pidsWhere(isOurs)
        for (const pid of left) signal(pid, 'SIGKILL')
        return left.length === 0
      })
    // Inside a drill, mounts of the engines are in the way until the drill ends.
    await rm(this.folder, { recursive: true, force: true }).catch(() => undefined)
  }

  private async setUp(isInside: boolean): Promise<void> {
    await chmod(this.folder, 0o755)
    const settings = join(this.home, '.config/containers')
    await mkdir(settings, { recursive: true })
    // crun refuses machines with both versions of control groups.
    await writeFile(
      join(settings, 'containers.conf'),
      '[engine]\nruntime="runc"\ncgroup_manager="cgroupfs"\nevents_logger="file"\n',
    )
    await writeFile(
      join(settings, 'registries.conf'),
      `[[registry]]\nlocation="${REGISTRY}"\ninsecure=true\n`,
    )
    if (!isInside) {
      const holder = spawn('unshare', ['--mount', '--net', 'sh', '-c', 'echo; read -r _'])
      this.holder = holder
      const [first] = await Promise.race([once(holder.stdout, 'data'), once(holder, 'exit')])
      if (!(first instanceof Buffer)) throw new DrillFailure('this machine refuses namespaces')
      // Entering a mount namespace changes the current folder.
      const script = `exec nsenter --target=${holder.pid} --mount --net env --chdir="$(pwd -P)" "$@"`
      this.enter = ['sh', '-c', script, 'sh']
    }
    await this.asRoot(['sh', '-c', SET_UP, 'sh', this.folder, ROOT, isInside ? 'inside' : 'outside'])
  }

  private async startDocker(): Promise<void> {
    await writeFile(join(this.folder, 'daemon.json'), '{}')
    this.dockerd = this.serve([
      ...[
        'dockerd',
        '--host',
        this.env['DOCKER_HOST'] ?? '',
        '--group',
        'lab',
        '--config-file',
        'daemon.json',
      ],
      ...[
        '--data-root',
        join(this.folder, 'docker'),
        this.hasDockerBridge ? '--bip=10.78.0.1/24' : '--bridge=none',
        '--iptables=false',
        '--ip-forward=false',
      ],
      ...['--cgroup-parent', '/populi-lab'],
    ])
    await this.untilWorks('Docker', ['docker', 'version'])
  }

  /** Starts a program as root, which ends with the lab. */
  serve(argv: readonly string[]): ChildProcess {
    const [program = '', ...rest] = [...this.enter, ...argv]
    const server = spawn(program, rest, { env: { PATH }, cwd: this.folder, stdio: 'ignore' })
    this.servers.push(server)
    return server
  }

  private async untilWorks(what: string, argv: readonly string[]): Promise<void> {
    const server = this.servers.at(-1)
    const works = async (): Promise<boolean> => {
      if (server?.exitCode !== null) throw new DrillFailure(`${what} has ended with ${server?.exitCode}`)
      return (await this.asAccount(argv).catch(() => undefined)) !== undefined
    }
    await until(`${what} answers`, STARTS_WITHIN_MS, works, 100)
  }

  private async run(
    [program = '', ...rest]: readonly string[],
    env: NodeJS.ProcessEnv = {},
  ): Promise<string> {
    return (await execute(program, rest, { env: { ...this.env, ...env }, cwd: this.folder })).stdout
  }

  private isOfAccount(pid: number): boolean {
    return (
      read(pid, 'environ').includes(`${this.folder}/`) || read(pid, 'cmdline').includes(`${this.folder}/`)
    )
  }
}

const pidsWhere = (isWanted: (pid: number) => boolean): readonly number[] =>
  readdirSync('/proc')
    .map(Number)
    .filter((pid) => pid > 1 && pid !== process.pid && isWanted(pid))

function read(pid: number, file: string): string {
  try {
    return readFileSync(`/proc/${pid}/${file}`, 'utf8')
  } catch {
    return ''
  }
}

function namespaceOf(pid: number): string | undefined {
  try {
    return readlinkSync(`/proc/${pid}/ns/net`)
  } catch {
    return undefined
  }
}

function signal(pid: number, name: NodeJS.Signals): void {
  try {
    process.kill(pid, name)
  } catch {
    // It has ended.
  }
}
