/** `RaftCore.setSlowness`: servers that wait for the CPU keep their leader. */
import { describe, expect, test } from 'vitest'
import { RAFT_DEFAULTS } from '../../src/raft/index.ts'
import type { Machine } from './support/machine.ts'
import { becomeLeader, command, message, server, settle, tell, ticks } from './support/server.ts'

const { electionTicks, heartbeatTicks } = RAFT_DEFAULTS
const SLOWNESS = 5

function follower(): Machine {
  const machine = server()
  tell(machine, 'n2 > n1 heartbeat-request term=1 commit=1')
  machine.core.setSlowness(SLOWNESS)
  return machine
}

function leader(): Machine {
  const machine = server()
  becomeLeader(machine)
  machine.core.setSlowness(SLOWNESS)
  return machine
}

describe('3 servers that are five times as slow as usual', () => {
  test('a follower waits five times as long for its leader', () => {
    const machine = follower()
    ticks(machine, SLOWNESS * electionTicks - 1)
    expect(machine.core.status.role).toBe('follower')
    ticks(machine, SLOWNESS * electionTicks)
    expect(machine.core.status.role).toBe('pre-candidate')
  })

  test('a follower helps no impatient server to replace the leader', () => {
    const machine = follower()
    const request = 'n3 > n1 pre-vote-request term=1 last=1/1'
    ticks(machine, SLOWNESS * electionTicks - 1)
    expect(tell(machine, request)).toEqual([])
    ticks(machine, 1)
    expect(tell(machine, request).join()).toContain('pre-vote-response term=1 granted')
  })

  test('a leader waits five times as long for its quorum', () => {
    const machine = leader()
    ticks(machine, SLOWNESS * electionTicks - 1)
    expect(machine.core.status.role).toBe('leader')
    ticks(machine, 1)
    expect(machine.core.status.role).toBe('follower')
  })

  test('a leader waits five times as long for its disk', () => {
    const machine = leader()
    const { term } = machine.core.status
    const tickWithQuorum = (count: number): void => {
      for (let left = count; left > 0; left--) {
        machine.core.step(message(`n2 > n1 heartbeat-response term=${term}`))
        machine.core.tick()
      }
    }
    machine.core.propose(command('x'))
    machine.core.ready()
    tickWithQuorum(SLOWNESS * electionTicks - 1)
    expect(machine.core.status.role).toBe('leader')
    tickWithQuorum(1)
    expect(machine.core.status.role).toBe('follower')
  })

  test('a leader sends heartbeats as often as ever', () => {
    const machine = leader()
    ticks(machine, heartbeatTicks)
    expect(settle(machine).filter((sent) => sent.includes('heartbeat-request'))).toHaveLength(2)
  })
})
