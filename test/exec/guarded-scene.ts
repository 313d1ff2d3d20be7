/** One real command under a `GuardedExecution`. The clock stands still unless a test moves it. */
import { expect, onTestFinished } from 'vitest'
import { bootMs } from '../../src/base/index.ts'
import { createCommandStarter } from '../../src/exec/command-starter.ts'
import { CommandContainers } from '../../src/exec/containers/command-containers.ts'
import { TaskStartedContainers } from '../../src/exec/containers/task-started-containers.ts'
import { NO_DEADLINE } from '../../src/exec/execution.ts'
import { GuardedExecution } from '../../src/exec/guarded-execution.ts'
import type { RunCommand } from '../../src/exec/protocol.ts'
import { computeOutputCredit, type EndedEvent } from '../../src/exec/protocol.ts'
import { spawnCommand } from '../../src/exec/spawn-command.ts'
import { shell, specOf } from './world.ts'

interface Scene {
  readonly execution: GuardedExecution
  readonly ended: Promise<EndedEvent>
  /** Resolves when the main process has ended, and the execution knows it. */
  readonly exited: Promise<unknown>
  text(): string
  /** How often the execution has asked for the time. */
  timesAsked(): number
  pass(ms: number): void
}

const start = createCommandStarter((message) => expect.unreachable(message))

export const noContainers = (command: RunCommand) =>
  new CommandContainers(
    command,
    '/nowhere',
    new TaskStartedContainers('/nowhere', '', () => expect.unreachable('no engine')),
  )

export function begin(script: string, deadline = NO_DEADLINE): Scene {
  let now = 0
  let asked = 0
  const pieces: Uint8Array[] = []
  const { executionId, argv } = specOf(shell(script))
  const command = { kind: 'run', executionId, argv, env: {}, deadline, fed: false } as const
  const spawned = spawnCommand({ ...command, argv: [...argv] }, start)
  const execution = new GuardedExecution({ ...command, argv: [...argv] }, spawned, {
    containers: noContainers({ ...command, argv: [...argv] }),
    clock: {
      now: () => {
        asked += 1
        return bootMs(now)
      },
      wall: () => expect.unreachable('the guardian has no wall clock'),
    },
    send: (event) => {
      if (event.kind !== 'output') return
      pieces.push(event.bytes)
      queueMicrotask(() => execution.acknowledge(computeOutputCredit(event.bytes)))
    },
    ownerOfOrphan: () => 'strange',
  })
  onTestFinished(() => execution.kill('killed-on-order'))
  return {
    execution,
    ended: execution.ended(),
    exited: spawned.exited,
    timesAsked: () => asked,
    text: () => Buffer.concat(pieces).toString(),
    pass: (ms) => {
      now += ms
      execution.poll()
    },
  }
}
