/** What a worker has since version 0.5: copies in each of their states, with records since 0.6, and the data of servers. A submitter has receipts and past inputs. */
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { freePorts } from '../../bootstrap/bench/contestant.ts'
import { formMesh } from '../../bootstrap/testbeds/form-mesh.ts'
import { SINCE_0_5 } from '../../bootstrap/testbeds/released/releases.ts'
import { LIMITS } from '../../src/base/index.ts'
import { PATIENT, untilConnected } from '../e2e/support/conditions.ts'
import type { Machine } from './support/machine.ts'
import { ReleasedMachines, TODAY } from './support/released-machines.ts'

const CONFLICTS = LIMITS.namedPathsMax + 1
/** A file that is uploaded again has another inode or birth time. */
const IDENTIFY = 'stat -c "%i %w" config'

describe.each(SINCE_0_5)('2 real nodes of version $version, upgraded with copies in use', (release) => {
  let released: ReleasedMachines
  let desk: Machine
  let laptop: Machine

  /** Each task has a folder of its name. Its signals are files beside that folder. */
  const pathOf = (...names: string[]) => join(released.folder, 'projects', ...names)
  const read = (...names: string[]) => readFileSync(pathOf(...names), 'utf8')
  const pause = (name: string) =>
    `touch ${pathOf(`${name}.paused`)}; until [ -e ${pathOf(`${name}.resumed`)} ]; do sleep 0.1; done`
  const untilPaused = (name: string) => vi.waitUntil(() => existsSync(pathOf(`${name}.paused`)), PATIENT)
  const resume = (name: string) => writeFileSync(pathOf(`${name}.resumed`), '')
  const untilRows = (name: string, rows: string) =>
    vi.waitFor(() => expect(read(`${name}.rows`)).toBe(rows), PATIENT)

  function start(verb: 'run' | 'submit', name: string, script: string, options: readonly string[]) {
    const args = [verb, '--on', 'desk', '--files', ...options, '--', 'sh', '-c', script]
    return laptop.cli(args, '', pathOf(name))
  }

  async function submit(name: string, script: string, ...options: string[]): Promise<void> {
    mkdirSync(pathOf(name), { recursive: true })
    writeFileSync(pathOf(name, 'config'), 'submitted\n')
    await start('submit', name, script, ['--name', name, ...options])
  }

  /** Another task from the folder would clear a copy that counts as idle by mistake. */
  const runBeside = (name: string) => start('run', name, 'echo beside > beside', [])

  async function leaveIdleCopy(): Promise<void> {
    const script = `mkdir build .cache; echo built > build/kept; echo cached > .cache/kept; ${IDENTIFY} > result`
    await submit('idle', script, '--keep', 'build')
    await laptop.cli(['wait', 'idle'])
  }

  async function leaveReceipt(): Promise<void> {
    await submit('past', `for n in $(seq ${CONFLICTS}); do echo theirs > $n; done; ${pause('past')}`)
    for (let n = 1; n <= CONFLICTS; n++) writeFileSync(pathOf('past', `${n}`), 'ours')
    writeFileSync(pathOf('past', 'config'), 'edited\n')
    resume('past')
    await laptop.cli(['wait', 'past'])
  }

  async function startTask(name: string, ...options: string[]): Promise<void> {
    const script = `mkdir last; echo one | tee early last/state >> config; ${pause(name)}; echo two >> last/state`
    await submit(name, script, ...options)
    await untilPaused(name)
  }

  /** The third member starts when the first has completed, whose result the second still holds in their copy. */
  async function startArray(): Promise<void> {
    const script = `n=$POPULI_ARRAY_INDEX; echo $n | tee result-$n >> order; ${pause('shared-$n')}`
    await submit('shared', script, '--shared-folder', '--array', '1-4%2')
    await untilPaused('shared-2')
    resume('shared-1')
    await untilPaused('shared-3')
  }

  async function startServer(name: string): Promise<void> {
    await submit(
      name,
      `cat config >> rows; cp rows ${pathOf(`${name}.rows`)}; exec sleep 3000`,
      '--restart',
      'always',
    )
    await untilRows(name, 'submitted\n')
  }

  beforeAll(async () => {
    released = await ReleasedMachines.of(release)
    const [port] = await freePorts(1)
    const env = { POPULI_LEASE_TTL_MS: '120000' }
    desk = released.add('desk', released.program, port, env)
    laptop = released.add('laptop', released.program, 0, env)
    await formMesh(desk, [laptop], () => undefined)
    await untilConnected([desk, laptop])

    await Promise.all([
      leaveIdleCopy(),
      leaveReceipt(),
      startTask('cancelled').then(() => laptop.cli(['cancel', 'cancelled'])),
      startTask('running'),
      startTask('checkpointed', '--checkpoint', 'last'),
      startArray(),
      startServer('serving'),
      startServer('stopped').then(() => laptop.cli(['cancel', 'stopped'])),
    ])
    // The cancel has downloaded a copy, which would hide the loss of the worker's data.
    rmSync(pathOf('stopped', 'rows'))
    for (const machine of [desk, laptop]) {
      await machine.crash()
      machine.install(TODAY)
      await machine.up()
    }
    await untilConnected([desk, laptop])
  })

  afterAll(() => released?.end())

  it('an idle copy is used again without an upload, and has its cache and its kept path', async () => {
    const output = await start('run', 'idle', `${IDENTIFY}; cat build/kept .cache/kept`, ['--keep', 'build'])
    expect(output).toBe(`${read('idle', 'result')}built\ncached\n`)
  })

  it('the waiting results of a cancelled task outlast the next task, and can be fetched', async () => {
    await runBeside('cancelled')
    expect(existsSync(pathOf('cancelled', 'early'))).toBe(false)
    await laptop.cli(['files', 'cancelled', '--get'])
    expect([read('cancelled', 'early'), read('cancelled', 'config')]).toEqual(['one\n', 'submitted\none\n'])
  })

  it.each(['running', 'checkpointed'])('a %s task keeps its copy, and all its files arrive', async (name) => {
    await runBeside(name)
    resume(name)
    await laptop.cli(['wait', name])
    expect(await laptop.task(name)).toMatchObject({ starts: 1 })
    expect(['early', 'config', 'last/state'].map((path) => read(name, path))).toEqual([
      'one\n',
      'submitted\none\n',
      'one\ntwo\n',
    ])
  })

  it('a shared copy takes a new member, and the results of all members arrive', async () => {
    await runBeside('shared')
    resume('shared-2')
    await untilPaused('shared-4')
    expect(existsSync(pathOf('shared', 'result-1'))).toBe(false)
    for (const member of ['shared-3', 'shared-4']) resume(member)
    await laptop.cli(['wait', 'shared'])
    expect([1, 2, 3, 4].map((n) => read('shared', `result-${n}`)).join('')).toBe('1\n2\n3\n4\n')
    expect(read('shared', 'order').split('\n').slice(2)).toEqual(['3', '4', ''])
  })

  it.each(['serving', 'stopped'])('a %s server keeps its data through an update', async (name) => {
    await desk.cli(['files', '--delete'])
    writeFileSync(pathOf(name, 'config'), 'edited\n')
    await laptop.cli(['restart', name])
    await untilRows(name, 'submitted\nedited\n')
  })

  it('a receipt has all its conflicts, also those that the task record leaves out', async () => {
    expect(JSON.parse(await laptop.cli(['files', 'past', '--json'])).folder.home.beside).toHaveLength(
      CONFLICTS,
    )
  })

  it('the inputs of a past task can be compared and copied', async () => {
    expect(await laptop.cli(['diff', 'past'])).toContain('-submitted\n+edited\n')
    await laptop.cli(['files', 'past', '--inputs', '--to', pathOf('inputs')])
    expect(read('inputs', 'config')).toBe('submitted\n')
  })
})
