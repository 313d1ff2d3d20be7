import { spawn } from 'node:child_process'
import { describe, expect, onTestFinished, test } from 'vitest'
import { present } from '../../src/base/index.ts'
import {
  isUnreadableGroupMember,
  killMatchingProcesses,
  type ProcessCriteria,
  ProcessSearch,
  planKillSignals,
} from '../../src/exec/termination.ts'
import {
  listProcesses,
  type ProcessIdentity,
  type ProcessInfo,
  parseProcStat,
  readProcess,
} from '../../src/os/linux/processes.ts'
import { isAlive, living, shell, uniqueSleep, until } from './world.ts'

/** Starts a process group without a guardian. */
function startGroup(script: string, env: NodeJS.ProcessEnv = process.env): ProcessIdentity {
  const [command, ...args] = shell(script)
  const child = spawn(command, args, { detached: true, stdio: 'ignore', env })
  const { pid, startTicks } = present(readProcess(present(child.pid, 'pid')), 'process')
  onTestFinished(() => {
    // One signal for the group, because a zombie vanishes as soon as its parent is killed.
    try {
      process.kill(-pid, 'SIGKILL')
    } catch {
      // The test has ended them all.
    }
  })
  return { pid, startTicks }
}

function criteria(leader: ProcessIdentity | undefined, more: Partial<ProcessCriteria> = {}): ProcessCriteria {
  return { leader, marker: 'POPULI_EXECUTION_ID=none', groupOutlivesLeader: true, ...more }
}

describe('a search', () => {
  test('finds the group, kills it, and proves it', async () => {
    const tag = uniqueSleep()
    const leader = startGroup(`sleep ${tag} & sleep ${tag} & wait`)
    await until(() => living(`sleep\0${tag}`).length === 2)
    const search = new ProcessSearch(criteria(leader))
    expect((await search.scan()).found).toHaveLength(3)
    expect(await killMatchingProcesses(search)).toBe(true)
    expect(living(tag)).toEqual([])
  })

  test('leaves a group alone whose leader has the pid but not the start time: the pid was reused', async () => {
    const tag = uniqueSleep()
    const leader = startGroup(`sleep ${tag} & sleep ${tag} & wait`)
    await until(() => living(`sleep\0${tag}`).length === 2)
    for (const startTicks of [leader.startTicks - 100, leader.startTicks + 100]) {
      const search = new ProcessSearch(criteria({ pid: leader.pid, startTicks }))
      expect((await search.scan()).found).toEqual([])
      expect(await killMatchingProcesses(search)).toBe(true)
    }
    expect(isAlive(leader.pid)).toBe(true)
  })

  test('trusts the number of a group without leader only when the criteria allow that, and the mark always', async () => {
    const tag = uniqueSleep()
    const marker = `POPULI_EXECUTION_ID=${tag}`
    const unmarked = startGroup(`sleep ${tag} &`)
    const marked = startGroup(`sleep ${tag} &`, { ...process.env, POPULI_EXECUTION_ID: tag })
    await until(() => living(`sleep\0${tag}`).length === 2 && living(`sh\0-c\0sleep ${tag}`).length === 0)
    await until(() => readProcess(unmarked.pid) === undefined && readProcess(marked.pid) === undefined)
    const found = async (one: ProcessCriteria): Promise<number> =>
      (await new ProcessSearch(one).scan()).found.length
    expect(await found(criteria(unmarked, { groupOutlivesLeader: false }))).toBe(0)
    expect(await found(criteria(unmarked))).toBe(1)
    expect(await found(criteria(marked, { groupOutlivesLeader: false, marker }))).toBe(1)
    expect(await found(criteria(undefined, { marker }))).toBe(1)
    expect(await found(criteria(undefined, { marker: marker.slice(0, -1) }))).toBe(0)
  })

  test('of a leader that was just started reads only what is younger, and finds the same', async () => {
    const tag = uniqueSleep()
    const leader = startGroup(`setsid sleep ${tag} & sleep ${tag} & wait`)
    await until(() => living(`sleep\0${tag}`).length === 2)
    const all = listProcesses()
    const young = listProcesses([leader.pid])
    expect(young.length).toBeLessThan(all.length)
    expect(young.every(({ startTicks }) => startTicks >= leader.startTicks)).toBe(true)
    const marker = `POPULI_EXECUTION_ID=${tag}`
    const found = async (isNew: boolean) =>
      (await new ProcessSearch(criteria(leader, { marker, isNew })).scan()).found
    expect((await found(true)).map(({ pid }) => pid)).toEqual((await found(false)).map(({ pid }) => pid))
    await killMatchingProcesses(new ProcessSearch(criteria(leader, { isNew: true })))
    expect(living(tag)).toEqual([])
  })

  test('does not count a zombie as alive', async () => {
    const tag = uniqueSleep()
    const leader = startGroup(`true & exec sleep ${tag}`)
    const isZombie = (): boolean =>
      listProcesses().some((info) => info.parent === leader.pid && info.group === leader.pid && !info.alive)
    await until(() => isZombie() && living(`sleep\0${tag}`).length === 1)
    const { found } = await new ProcessSearch(criteria(leader)).scan()
    expect(found.map((info) => info.pid)).toEqual([leader.pid])
  })

  test('finds a process that an earlier search could not end, though nothing connects it to the leader', async () => {
    const leader = { pid: 2 ** 30, startTicks: 0 }
    const survivor = startGroup(`exec sleep ${uniqueSleep()}`)
    const found = async (more: Partial<ProcessCriteria>) =>
      (await new ProcessSearch(criteria(leader, more)).scan()).found.map(({ pid }) => pid)
    expect(await found({})).toEqual([])
    expect(await found({ known: [survivor] })).toEqual([survivor.pid])
    expect(await found({ known: [{ ...survivor, startTicks: survivor.startTicks + 1 }] })).toEqual([])
  })

  test('refuses criteria that match all processes', () => {
    for (const pid of [0, 1, -1])
      expect(() => new ProcessSearch(criteria({ pid, startTicks: 0 }))).toThrow(/everybody/)
  })
})

/** An ordinary account has typed `sudo sleep`. The processes are made up. */
describe('a command of root', () => {
  const info = (pid: number, parent: number, group: number, session: number): ProcessInfo => ({
    pid,
    parent,
    group,
    session,
    startTicks: pid,
    alive: true,
  })
  const shellOf = info(10, 2, 10, 10)

  test('in a terminal of its own gets TERM through sudo, which KILL would separate from it', () => {
    const [sudo, monitor, sleep] = [info(11, 10, 11, 10), info(12, 11, 12, 12), info(13, 12, 13, 12)]
    const found = [shellOf, sudo, monitor, sleep]
    const signals = (round: number) => planKillSignals(found, new Set([sleep]), 10, round)
    expect(signals(0)).toEqual([
      [12, 'SIGTERM'],
      [-10, 'SIGKILL'],
      [11, 'SIGKILL'],
    ])
    expect(signals(1)).not.toContainEqual([12, 'SIGKILL'])
    expect(signals(100)).toContainEqual([12, 'SIGKILL'])
  })

  test('in the group of the task keeps KILL away from the group until sudo had its time', () => {
    const [sudo, sleep] = [info(11, 10, 10, 10), info(12, 11, 10, 10)]
    const signals = (round: number) => planKillSignals([shellOf, sudo, sleep], new Set([sleep]), 10, round)
    expect(signals(0)).toEqual([
      [11, 'SIGTERM'],
      [10, 'SIGKILL'],
    ])
    expect(signals(100)).toEqual([[-10, 'SIGKILL']])
  })

  test('may belong to a task whose leader is gone only if it is in its session, younger, and unreadable', () => {
    const tell = (
      one: ProcessInfo,
      { leader = undefined as ProcessInfo | undefined, isUnreadable = true } = {},
    ) => isUnreadableGroupMember(shellOf, one, { get: () => leader, isUnreadable: () => isUnreadable })
    const sudo = info(11, 1, 11, 10)
    expect(tell(sudo)).toBe(true)
    expect(tell(sudo, { isUnreadable: false })).toBe(false)
    expect(tell(sudo, { leader: { ...shellOf, startTicks: 99 } })).toBe(false)
    expect(tell({ ...sudo, startTicks: 9 })).toBe(false)
    expect(tell(info(11, 1, 11, 11))).toBe(false)
  })
})

describe('/proc/PID/stat', () => {
  const tail = '7 8 9 0 -1 4194304 0 0 0 0 0 0 0 0 20 0 1 0 123456 1000 200'

  test('is read behind the name, which may look like anything', () => {
    const stat = parseProcStat(`42 (a) R 1 (b) S ${tail}`)
    expect(stat).toEqual({ pid: 42, parent: 7, group: 8, session: 9, startTicks: 123456, alive: true })
  })

  test('tells the dead from the living: a zombie with threads lives', () => {
    expect(parseProcStat(`42 (x) Z ${tail}`).alive).toBe(false)
    expect(parseProcStat(`42 (x) X ${tail}`).alive).toBe(false)
    expect(parseProcStat(`42 (x) D ${tail}`).alive).toBe(true)
    expect(parseProcStat(`42 (x) Z ${tail.replace(' 20 0 1 0 ', ' 20 0 3 0 ')}`).alive).toBe(true)
  })
})
