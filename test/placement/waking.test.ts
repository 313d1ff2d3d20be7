import { expect, it } from 'vitest'
import { type Candidate, type MachineSleepState, machinesToWake } from '../../src/placement/index.ts'
import { candidate, gpu, HERE, OPEN, PLAIN, peer, task } from './support.ts'

const machine = { ...PLAIN, gpus: [gpu('one')] }
const sleeper = (
  name: string,
  state: MachineSleepState['state'] = 'asleep',
  more: Partial<Candidate> = {},
): Candidate =>
  candidate(name, { status: 'dead', connected: false, sleep: { state, notice: '' }, machine, ...more })

it.each<[string, number, readonly Candidate[], readonly string[]]>([
  ['two tasks wake two machines', 2, [sleeper('attic'), sleeper('desk')], ['attic', 'desk']],
  ['a waking machine takes the only task', 1, [sleeper('attic'), sleeper('desk', 'waking')], []],
  ['a waking machine takes one of two tasks', 2, [sleeper('attic'), sleeper('desk', 'waking')], ['attic']],
  [
    'a machine that did not wake is passed over',
    1,
    [sleeper('attic', 'not_woken'), sleeper('desk')],
    ['desk'],
  ],
  ['a machine in maintenance sleeps on', 1, [sleeper('desk', 'asleep', { barredBy: 'maintenance' })], []],
  [
    'a machine that does not lend itself sleeps on',
    1,
    [sleeper('desk', 'asleep', { remoteExecute: false })],
    [],
  ],
])('machines with one GPU each: %s', (_, count, nodes, woken) => {
  const tasks = Array.from({ length: count }, (_, at) => ({ ...task(`${at + 1}`), resources: { gpus: 1 } }))
  expect(machinesToWake(tasks, [HERE, ...nodes], OPEN).toSorted()).toEqual(woken.map(peer))
})
