/** The mesh of one round, with its transcript and its violations. */
import { setMaxListeners } from 'node:events'
import { appendFileSync, mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { CliResult } from '../../testbeds/demo-node.ts'
import { formMesh } from '../../testbeds/form-mesh.ts'
import { isWhole, type MachineName } from '../household-machine.ts'
import { run } from '../isolation.ts'
import { checkOutput } from './checker.ts'
import { SmallMachine } from './machine.ts'
import type { Plan } from './plan.ts'

/** Longer than a lease. */
const STUCK_MS = 150_000
const POLL_MS = 200
const RETRY_MS = 1000

export class Violation extends Error {}

export class Round {
  readonly plan: Plan
  /** A folder that no fault affects. */
  readonly logs: string
  readonly machines: Readonly<Record<MachineName, SmallMachine>>
  readonly violations = new Set<string>()
  /** When the last fault ends, by `performance.now()`. */
  calmAtMs = 0
  private readonly disks: string
  private readonly over = new AbortController()

  constructor(plan: Plan, folder: string) {
    this.plan = plan
    this.logs = join(folder, `round-${plan.seed}`)
    this.disks = join(this.logs, 'disks')
    const machine = (name: MachineName) => new SmallMachine(this.disks, name, join(folder, 'compile-cache'))
    this.machines = { nas: machine('nas'), desk: machine('desk'), laptop: machine('laptop') }
    setMaxListeners(0, this.over.signal)
  }

  async open(): Promise<void> {
    const { nas, desk, laptop } = this.machines
    mkdirSync(this.disks, { recursive: true })
    await run('mount', ['-t', 'tmpfs', '-o', 'mode=700', 'tmpfs', this.disks])
    await Promise.all([nas, desk, laptop].map((machine) => machine.create(this.logs)))
    await formMesh(nas, [desk, laptop], () => undefined)
    await Promise.all([nas, desk].map((machine) => machine.cli(['lend', 'on'])))
    await this.untilWhole()
  }

  async close(): Promise<void> {
    this.over.abort()
    await Promise.all(Object.values(this.machines).map((machine) => machine.killAll()))
    if (this.violations.size > 0)
      await run('tar', [
        '-czf',
        join(this.logs, 'disks.tar.gz'),
        '--exclude=*.img',
        '--exclude=*.uts',
        '-C',
        this.disks,
        '.',
      ])
    await run('umount', ['--lazy', this.disks])
  }

  record(text: string): void {
    if (this.over.signal.aborted) return
    const indented = text.trimEnd().replaceAll('\n', '\n    ')
    appendFileSync(join(this.logs, 'transcript'), `${new Date().toISOString()} ${indented}\n`)
  }

  report(violation: string): void {
    this.record(`VIOLATION ${violation}`)
    this.violations.add(violation)
  }

  /** Reports a violation that `work` throws. @returns whether it has come to its end. */
  async attempt(work: Promise<unknown>): Promise<boolean> {
    try {
      await work
      return true
    } catch (thrown) {
      if (this.over.signal.aborted) return false
      if (!(thrown instanceof Violation)) throw thrown
      this.report(thrown.message)
      return false
    }
  }

  sleep(ms: number): Promise<void> {
    return sleep(ms, undefined, { signal: this.over.signal })
  }

  /** Types a command on the laptop. */
  async type(args: readonly string[], cwd?: string): Promise<CliResult> {
    const command = `populi ${args.join(' ')}`
    // Commands that can only fail would take the processor from the node that starts.
    await this.until('the node of laptop runs', () => !this.machines.laptop.isDown, POLL_MS)
    this.over.signal.throwIfAborted()
    this.record(`$ ${command}`)
    const result = await this.within(`\`${command}\` returns`, this.machines.laptop.call(args, '', cwd))
    this.record(`exit code ${result.code} of ${command}\n${result.out}${result.err}`)
    for (const text of checkOutput(`${result.out}${result.err}`)) this.report(text)
    return result
  }

  /** Types a command until it succeeds. @returns its output. */
  async insist(args: readonly string[]): Promise<string> {
    const { out } = await this.until(`\`populi ${args.join(' ')}\` succeeds`, async () => {
      const result = await this.type(args)
      return result.code === 0 && result
    })
    return out
  }

  async untilWhole(): Promise<void> {
    await this.until('the mesh is whole', () => isWhole(this.machines).catch(() => false), POLL_MS)
  }

  /** @throws Violation when the condition stays false for long, although the faults have gone. */
  async until<Value>(
    what: string,
    condition: () => Value | false | Promise<Value | false>,
    pollMs = RETRY_MS,
  ): Promise<Value> {
    for (const sinceMs = performance.now(); ; await this.sleep(pollMs)) {
      const value = await condition()
      if (value !== false) return value
      if (performance.now() > Math.max(sinceMs, this.calmAtMs) + STUCK_MS)
        throw new Violation(`stuck: waited ${STUCK_MS / 1000} s after the last fault until ${what}`)
    }
  }

  async within<Value>(what: string, work: Promise<Value>): Promise<Value> {
    let hasEnded = false
    const ending = work.finally(() => {
      hasEnded = true
    })
    await Promise.race([ending, this.until(what, () => hasEnded)])
    return ending
  }
}
