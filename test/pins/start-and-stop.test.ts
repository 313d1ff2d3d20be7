/** The order matters: work ends while leases can still be returned, and traces leave after the last task has ended. */

import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import { GuardianClient } from '../../src/exec/index.ts'
import { ArtifactOutbox } from '../../src/features/artifacts/node/outbox.ts'
import { Dashboard } from '../../src/features/dashboard/node/dashboard.ts'
import { MtuBlackHoleMonitor } from '../../src/features/doctor/node/mtu-monitor.ts'
import { CopyJobs } from '../../src/features/files/node/copy-jobs.ts'
import { FilesClient } from '../../src/features/files/process/index.ts'
import { LocalAbsenceTest } from '../../src/features/fleet/node/own-absence.ts'
import { Forwards } from '../../src/features/forward/node/forwards.ts'
import { FEATURES } from '../../src/features/index.ts'
import { OrchestratorInboxWorker } from '../../src/features/legacy/node/legacy-work.ts'
import { Models } from '../../src/features/models/node/models.ts'
import { OtelExport } from '../../src/features/otel/node/otel-export.ts'
import { ReactionEngine } from '../../src/features/reactions/node/reactions.ts'
import { Rollout } from '../../src/features/rollout/node/rollout.ts'
import { PinnedScheduleRunner } from '../../src/features/schedules/node/own-schedules.ts'
import { initNode } from '../../src/library/index.ts'
import { MeshNetwork } from '../../src/net/index.ts'
import { KeepAwake } from '../../src/node/awake/keep-awake.ts'
import { GpuDriverMonitor } from '../../src/node/devices/gpu-driver-monitor.ts'
import { EventLog } from '../../src/node/events/event-log.ts'
import { startNode } from '../../src/node/index.ts'
import { ListenerManager } from '../../src/node/listening.ts'
import { MembershipDriver } from '../../src/node/members/membership-driver.ts'
import { Submitter } from '../../src/node/submitter/submitter.ts'
import { Worker } from '../../src/node/worker/worker.ts'
import { temporaryFolder } from '../node/control/harness.ts'
import { LOOPBACK_FLAGS } from '../node/support/declarations.ts'

const PARTS = [
  ...[EventLog, GpuDriverMonitor, GuardianClient, MeshNetwork, ListenerManager, KeepAwake, Worker, Submitter],
  ...[
    MembershipDriver,
    PinnedScheduleRunner,
    CopyJobs,
    FilesClient,
    ArtifactOutbox,
    Forwards,
    OrchestratorInboxWorker,
    LocalAbsenceTest,
  ],
  ...[Dashboard, Models, ReactionEngine, OtelExport, Rollout, MtuBlackHoleMonitor],
]

test('the parts of a node start and stop in the order of the released versions', async () => {
  const steps: string[] = []
  for (const { name, prototype } of PARTS)
    for (const step of ['start', 'follow', 'stop', 'close']) {
      const methods = prototype as unknown as Record<string, (...args: unknown[]) => unknown>
      const real = methods[step]
      if (real === undefined || (step === 'follow' && name !== 'Models')) continue
      vi.spyOn(methods, step).mockImplementation(function (this: unknown, ...args) {
        steps.push(`${name}.${step}`)
        return real.apply(this, args)
      })
    }
  const dataDir = join(await temporaryFolder(), 'node')
  await initNode({ dataDir, nodeId: 'desk' })
  // Nothing is sent to the collector, because no task runs.
  const optional = { otelEndpoint: 'http://127.0.0.1:9', facadeWorkCommand: 'true' }
  steps.length = 0
  const node = await startNode({ features: FEATURES, dataDir, flags: { ...LOOPBACK_FLAGS, ...optional } })
  steps.push('ready')
  await node.stop()
  await expect(`${steps.join('\n')}\n`).toMatchFileSnapshot('../testdata/pins/start-and-stop.txt')
})
