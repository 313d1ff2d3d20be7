/**
 * `bench shell`: how long a key takes to its echo in a shell on another node, how long a short command takes as a whole process, and how
 * fast standard input, standard output and a forwarded port are. The peer is OpenSSH, which reaches this machine over loopback like our nodes.
 */
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { MiB } from '../../src/base/index.ts'
import { NODE_FLAGS } from '../testbeds/demo-node.ts'
import { formMesh } from '../testbeds/form-mesh.ts'
import type { Bench, Report } from './bench.ts'
import { BenchFailure } from './bench-failure.ts'
import { ForwardedPort, type Forwarder } from './forwarded-port.ts'
import { buildProgram, PackagedNode, PROGRAM } from './packaged-cluster.ts'
import { SshServer } from './ssh-server.ts'
import { median, percentile, rounded } from './stats.ts'

/** The keys of a round. A line of them fits into every window, so that the shell does not have to wrap it. */
const KEYS = 'abcdefghijklmnopqrstuvwxyz'
const LINES = 4
const ERASE_LINE = '\x15'
/** Ten rounds send 1 GiB on each stream. `--percent` scales it. */
const STREAM_MIB = 102

type Argv = readonly string[]

/** How a contestant reaches the other machine. */
interface Way {
  readonly shell: Argv
  /** Comes before a command. */
  readonly run: Argv
  readonly forward: Forwarder
}

interface Samples {
  readonly echoMs: number[]
  readonly runMs: number[]
  readonly stdin: number[]
  readonly stdout: number[]
  readonly forward: number[]
}

export async function reportShell({ options, folder, say, started }: Bench): Promise<Report> {
  await buildProgram()
  const [here, there] = [new PackagedNode(folder, 'desk'), new PackagedNode(folder, 'attic')]
  await started({
    start: async () => void (await formMesh(here, [there], () => undefined)),
    end: async () => void (await Promise.all([here, there].map((node) => node.end('SIGTERM')))),
  })
  const program = [process.execPath, ...NODE_FLAGS, PROGRAM]
  const populi = [...program, '--data-dir', here.dataDir]
  const streamMiB = Math.ceil((STREAM_MIB * options.percent) / 100)
  const enter = async (way: Way): Promise<Contestant> =>
    new Contestant(way, await started(new ForwardedPort(way.forward, streamMiB)), streamMiB)
  const ours = await enter({
    shell: [...populi, 'shell', there.name],
    run: [...populi, 'run', '-q', '--on', there.name, '--'],
    forward: (local, port) => [...populi, 'forward', '--json', there.name, `${local}:${port}`],
  })
  const ssh =
    options.peer === undefined ? undefined : await started(new SshServer(folder, process.env['HOME']))
  const peer =
    ssh &&
    (await enter({
      shell: ssh.argv('-tt'),
      run: ssh.argv(),
      forward: (local, port) => ssh.argv('-N', '-L', `127.0.0.1:${local}:127.0.0.1:${port}`),
    }))
  const config = join(folder, 'populi-ssh-config')
  if (ssh !== undefined) writeFileSync(config, await here.cli(['ssh', '--config']))
  const meshSsh = (...more: string[]): Argv => ['ssh', '-F', config, ...more, `${there.name}.populi`]
  const overMesh =
    ssh &&
    (await enter({
      shell: meshSsh('-tt'),
      run: meshSsh(),
      forward: (local, port) => meshSsh('-N', '-L', `127.0.0.1:${local}:127.0.0.1:${port}`),
    }))
  const [controlledMs, commandMs]: [number[], number[]] = [[], []]
  await ssh?.openControl()
  say(`${options.rounds} rounds`)
  // The first round does not count: it compiles the programs.
  for (let round = 0; round <= options.rounds; round += 1) {
    for (const one of [ours, peer, overMesh]) await one?.round(round > 0)
    if (ssh !== undefined && round > 0) commandMs.push(await runMs([...populi, 'ssh', there.name, 'true']))
    if (ssh !== undefined && round > 0) controlledMs.push(await runMs([...ssh.controlledArgv(), 'true']))
  }
  const starts = await measureStarts(program, populi, options.rounds)
  const own = { ...ours.statistics(), ...starts }
  say(`\npopuli   ${line(own)}`)
  say(`         version ${own.versionMs} ms, status ${own.statusMs} ms, node -e 0 ${own.emptyNodeMs} ms`)
  if (ssh === undefined || peer === undefined || overMesh === undefined)
    return { ours: own, peer: null, ratio: null }
  const other = { ...peer.statistics(), controlledRunMs: rounded(median(controlledMs), 1) }
  say(`ssh      ${line(other)}   over a control connection ${other.controlledRunMs} ms`)
  const ownSsh = { ...overMesh.statistics(), commandMs: rounded(median(commandMs), 1) }
  say(`.populi  ${line(ownSsh)}   \`populi ssh\` ${ownSsh.commandMs} ms`)
  const ratio = {
    ssh: {
      runMs: rounded(ownSsh.runMs / other.runMs),
      commandMs: rounded(ownSsh.commandMs / other.runMs),
      stdinMiBPerSecond: rounded(ownSsh.stdinMiBPerSecond / other.stdinMiBPerSecond),
      stdoutMiBPerSecond: rounded(ownSsh.stdoutMiBPerSecond / other.stdoutMiBPerSecond),
    },
    versionMs: rounded(own.versionMs / own.emptyNodeMs),
    echoP50Ms: rounded(own.echoP50Ms / other.echoP50Ms),
    runMs: rounded(own.runMs / other.runMs),
    controlledRunMs: rounded(own.runMs / other.controlledRunMs),
    stdinMiBPerSecond: rounded(own.stdinMiBPerSecond / other.stdinMiBPerSecond, 3),
    stdoutMiBPerSecond: rounded(own.stdoutMiBPerSecond / other.stdoutMiBPerSecond, 3),
    forwardMiBPerSecond: rounded(own.forwardMiBPerSecond / other.forwardMiBPerSecond, 3),
  }
  say(
    `ratios   version ${ratio.versionMs}, true ${ratio.controlledRunMs}, echo ${ratio.echoP50Ms}, MiB/s of the port ${ratio.forwardMiBPerSecond}`,
  )
  return { ours: { ...own, ssh: ownSsh }, peer: { name: 'ssh', version: ssh.version, ...other }, ratio }
}

/** Times whole processes. `version` answers before the program is loaded, so `status` stands for the other commands. */
async function measureStarts(program: Argv, populi: Argv, rounds: number) {
  const [empty, version, status]: [number[], number[], number[]] = [[], [], []]
  for (let round = 0; round <= rounds; round += 1) {
    empty.push(await runMs([process.execPath, '-e', '0']))
    version.push(await runMs([...program, 'version']))
    status.push(await runMs([...populi, 'status']))
  }
  const afterWarmUp = (times: readonly number[]): number => rounded(median(times.slice(1)), 1)
  return { emptyNodeMs: afterWarmUp(empty), versionMs: afterWarmUp(version), statusMs: afterWarmUp(status) }
}

type Statistics = ReturnType<Contestant['statistics']>

const line = (of: Statistics): string =>
  `echo p50 ${of.echoP50Ms} ms, p95 ${of.echoP95Ms} ms   true ${of.runMs} ms   MiB/s: input ${of.stdinMiBPerSecond}, output ${of.stdoutMiBPerSecond}, port ${of.forwardMiBPerSecond}`

class Contestant {
  private readonly way: Way
  private readonly port: ForwardedPort
  private readonly bytes: number
  private readonly samples: Samples = { echoMs: [], runMs: [], stdin: [], stdout: [], forward: [] }

  constructor(way: Way, port: ForwardedPort, streamMiB: number) {
    this.way = way
    this.port = port
    this.bytes = streamMiB * MiB
  }

  async round(counts: boolean): Promise<void> {
    const { way, samples, bytes } = this
    const echoMs = await echoesMs(way.shell)
    const trueMs = await runMs([...way.run, 'true'])
    if (!counts) return
    samples.echoMs.push(...echoMs)
    samples.runMs.push(trueMs)
    const [zeros, there] = [`head -c ${bytes} /dev/zero`, way.run.map(quoted).join(' ')]
    samples.stdin.push(await rateOf(bytes, () => printedNumber(`${zeros} | ${there} wc -c`)))
    samples.stdout.push(await rateOf(bytes, () => printedNumber(`${there} ${zeros} | wc -c`)))
    samples.forward.push(await rateOf(bytes, () => this.port.download()))
  }

  statistics() {
    const { echoMs, runMs, stdin, stdout, forward } = this.samples
    return {
      echoP50Ms: rounded(median(echoMs)),
      echoP95Ms: rounded(percentile(echoMs, 0.95)),
      runMs: rounded(median(runMs), 1),
      stdinMiBPerSecond: rounded(median(stdin), 1),
      stdoutMiBPerSecond: rounded(median(stdout), 1),
      forwardMiBPerSecond: rounded(median(forward), 1),
    }
  }
}

async function runMs([program = '', ...args]: Argv): Promise<number> {
  const from = performance.now()
  const child = spawn(program, args, { stdio: ['ignore', 'ignore', 'inherit'] })
  const [code] = await once(child, 'exit')
  if (code !== 0) throw new BenchFailure(`${program} ended with ${code}`)
  return performance.now() - from
}

/** @param transfer resolves to the number of bytes that have arrived. @returns MiB per second. */
async function rateOf(bytes: number, transfer: () => Promise<number>): Promise<number> {
  const from = performance.now()
  const arrived = await transfer()
  if (arrived !== bytes) throw new BenchFailure(`${arrived} of ${bytes} bytes arrived`)
  return bytes / MiB / ((performance.now() - from) / 1000)
}

async function printedNumber(command: string): Promise<number> {
  const child = spawn('sh', ['-c', command], { stdio: ['ignore', 'pipe', 'inherit'] })
  const [printed] = await Promise.all([text(child.stdout), once(child, 'exit')])
  return Number(printed)
}

/** Types in a shell, and measures each key. `script` gives it a terminal. */
async function echoesMs(shell: Argv): Promise<readonly number[]> {
  const child = spawn('script', ['-qec', shell.map(quoted).join(' '), '/dev/null'])
  const screen = new Screen(child)
  child.stdin.write('echo begin$((1 + 1))\n')
  await screen.shows('begin2')
  const echoes: number[] = []
  for (const key of KEYS.repeat(LINES)) {
    const from = performance.now()
    const shown = screen.shows(key)
    child.stdin.write(key)
    await shown
    echoes.push(performance.now() - from)
    if (key === KEYS.at(-1)) child.stdin.write(ERASE_LINE)
  }
  child.stdin.write('exit\n')
  await once(child, 'exit')
  // The first line can still meet the prompt of the shell.
  return echoes.slice(KEYS.length)
}

class Screen {
  private readonly child: ChildProcessWithoutNullStreams

  constructor(child: ChildProcessWithoutNullStreams) {
    this.child = child
  }

  /** Resolves when this text has arrived. */
  shows(text: string): Promise<void> {
    return new Promise((resolve, reject) => {
      let seen = ''
      const take = (piece: Buffer): void => {
        seen += piece.toString('latin1')
        if (!seen.includes(text)) return
        this.child.stdout.off('data', take)
        this.child.off('exit', leave)
        resolve()
      }
      const leave = (): void => reject(new BenchFailure(`the shell has ended: ${seen}`))
      this.child.stdout.on('data', take)
      this.child.once('exit', leave)
    })
  }
}

const quoted = (word: string): string => `'${word.replaceAll("'", `'\\''`)}'`
