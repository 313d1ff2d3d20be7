/** One machine of the trip drill: its own network, host name, `/run` and `/sys`, and a shell in which `populi` is installed. */
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process'
import { once } from 'node:events'
import { createWriteStream, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import type { NodeView } from '../../../src/node/control/index.ts'
import { controlClient } from '../../testbeds/control-client.ts'
import { CLI, NODE_FLAGS } from '../../testbeds/demo-node.ts'
import { DrillFailure } from '../drill-failure.ts'
import { until } from '../waiting.ts'

/** Only decides when a failure is reported. */
export const WITHIN_MS = 120_000

export interface Typed {
  readonly code: number
  readonly out: string
  readonly err: string
}

export class Host {
  readonly name: string
  readonly home: string
  /** A process that keeps the namespaces. */
  readonly pid: number
  private readonly env: NodeJS.ProcessEnv

  private constructor(name: string, home: string, pid: number) {
    this.name = name
    this.home = home
    this.pid = pid
    const path = `${home}/bin:${process.env['PATH']}`
    this.env = { HOME: home, PATH: path, TERM: 'dumb', NODE_COMPILE_CACHE: join(home, '../compile-cache') }
  }

  static async make(folder: string, name: string): Promise<Host> {
    const home = join(folder, name)
    mkdirSync(join(home, 'bin'), { recursive: true })
    const program = [process.execPath, ...NODE_FLAGS, CLI].map((word) => `'${word}'`).join(' ')
    writeFileSync(join(home, 'bin/populi'), `#!/bin/sh\nexec ${program} "$@"\n`, { mode: 0o755 })
    writeFileSync(join(home, 'bin/sudo'), '#!/bin/sh\nexec "$@"\n', { mode: 0o755 })
    const prepare = `hostname ${name}; mount -t sysfs sysfs /sys; mount -t tmpfs tmpfs /run; ip link set lo up; echo; exec cat`
    const holder = spawn('unshare', ['--net', '--uts', '--mount', 'sh', '-ec', prepare])
    await Promise.race([once(holder.stdout, 'data'), once(holder, 'exit')])
    if (holder.exitCode !== null)
      throw new DrillFailure(`no machine can be made: ${await text(holder.stderr)}`)
    return new Host(name, home, holder.pid ?? 0)
  }

  start(script: string): ChildProcessWithoutNullStreams {
    const enter = ['--target', `${this.pid}`, '--net', '--uts', '--mount', `--wdns=${this.home}`]
    return spawn('nsenter', [...enter, 'bash', '-ec', script], { env: this.env })
  }

  /** Starts a program that runs until the drill ends, with a log in the home folder. */
  daemon(script: string, log: string): void {
    const child = this.start(script)
    const file = createWriteStream(join(this.home, log), { flags: 'a' })
    for (const stream of [child.stdout, child.stderr]) stream.pipe(file, { end: false })
  }

  async type(script: string, input = ''): Promise<Typed> {
    const child = this.start(script)
    child.stdin.on('error', () => undefined).end(input)
    const timer = setTimeout(() => child.kill('SIGKILL'), WITHIN_MS)
    const [out, err, [code]] = await Promise.all([
      text(child.stdout),
      text(child.stderr),
      once(child, 'exit'),
    ])
    clearTimeout(timer)
    return { code: code ?? -1, out: out.trim(), err }
  }

  /** @returns its output. @throws DrillFailure when it fails. */
  async does(script: string, input?: string): Promise<string> {
    const { code, out, err } = await this.type(script, input)
    if (code !== 0) throw new DrillFailure(`\`${script}\` on ${this.name} ended with ${code}: ${out}\n${err}`)
    return out
  }

  /** Repeats a command until its output matches. */
  async prints(script: string, wanted: RegExp): Promise<RegExpExecArray> {
    let last = ''
    const matches = async (): Promise<boolean> => {
      const { out, err } = await this.type(script)
      last = out + err
      return wanted.test(last)
    }
    await until('', WITHIN_MS, matches, 500).catch(() => undefined)
    const found = wanted.exec(last)
    if (found === null) throw new DrillFailure(`\`${script}\` on ${this.name} lacks ${wanted}: ${last}`)
    return found
  }

  /** Runs a command on a terminal and answers its questions. The command goes on after `last` has appeared. */
  async converse(script: string, answers: readonly string[], last: RegExp): Promise<RegExpExecArray> {
    const child = this.start(`exec script -qfec '${script}' terminal.log`)
    let screen = ''
    child.stdout.on('data', (part) => {
      screen += part
    })
    const shows = (wanted: RegExp): Promise<void> =>
      until('', WITHIN_MS, () => wanted.test(screen)).catch(() => {
        throw new DrillFailure(`the terminal of ${this.name} lacks ${wanted}: ${screen}`)
      })
    for (const answer of answers) {
      await shows(/(new mesh:|\[y\/n\]) /i)
      screen = ''
      child.stdin.write(`${answer}\r`)
    }
    await shows(last)
    return last.exec(screen) as RegExpExecArray
  }

  /** Waits until this node has a connection to the other one. It only asks, so nothing is dialled because of it. */
  reaches(other: Host, path?: NonNullable<NodeView['link']>['path']): Promise<void> {
    const isConnected = async (): Promise<boolean> => {
      const nodes = await controlClient(join(this.home, '.local/share/populi')).nodes()
      const { status, link } = nodes.find(({ nodeId }) => nodeId === other.name) ?? {}
      return status === 'alive' && link?.path !== undefined && (path ?? link.path) === link.path
    }
    const what = `${this.name} reaches ${other.name} ${path ?? ''}`
    return until(what, WITHIN_MS, () => isConnected().catch(() => false), 200)
  }
}
