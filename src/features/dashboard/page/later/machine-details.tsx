/** The details dialog of a machine: its properties, GPU charts for the last hour, and events. */

import type { VNode } from 'preact'
import { describeEventType, formatReasonSentence } from '../../../../cli/render/index.ts'
import {
  buildUsageMeters,
  describeGpuWork,
  formatMibAsGib,
  type Gpu,
  isMachineOnline,
  machineStatusLabels,
} from '../../../overview/render/index.ts'
import { DrainButton, StopLendingButton } from '../actions.tsx'
import { ProblemBanners } from '../banners.tsx'
import { formatCelsius, formatPercent, HourChart } from '../chart.tsx'
import { usePolledCall } from '../live.ts'
import { describeMachineLink, UsageMeters } from '../machines.tsx'
import { Tags } from '../parts.tsx'
import type { DashboardContext, MachineProps } from '../scene.ts'
import { Tasks } from '../tasks.tsx'
import { DialogHeading, EventTimeline, FactList } from './parts.tsx'

export function MachineDetails({ machine, scene }: MachineProps): VNode {
  const { nodeId, role = 'admin', authority, gpus, others } = machine
  const { events = [] } = usePolledCall('machine', { node: nodeId }).value ?? {}
  const { banners, tasks } = scene.view
  const facts = {
    Link: describeMachineLink(machine),
    Role: authority === 'none' ? role : `${role}, ${authority}`,
    Lending: `runs ${machine.remoteExecute ? '' : 'no '}tasks of other machines`,
    Version: machine.version,
    Labels: machine.labels.join(', '),
    Addresses: machine.addresses.join('\n'),
    Driver: machine.driver,
    Trouble: machine.trouble,
    'Unused GPUs': others.map(({ name }) => name).join(', '),
  }
  const history = events.map(({ atUnixMs, type, reason }) => {
    const why = reason === undefined ? '' : ` (${formatReasonSentence(reason)})`
    return [atUnixMs, `${nodeId} ${describeEventType(type)}${why}`] as const
  })
  return (
    <>
      <DialogHeading title={nodeId}>
        <StopLendingButton machine={machine} scene={scene} />
        <DrainButton machine={machine} scene={scene} />
      </DialogHeading>
      <Tags spans={machineStatusLabels(machine)} />
      <ProblemBanners banners={banners.filter(({ node }) => node === nodeId)} scene={scene} />
      <FactList of={facts} />
      {isMachineOnline(machine) && <UsageMeters of={buildUsageMeters(machine)} />}
      {isMachineOnline(machine) && gpus.map((gpu) => <GpuDetails key={gpu.uuid} gpu={gpu} scene={scene} />)}
      <Tasks title="Running here" tasks={tasks.filter(({ node }) => node === nodeId)} scene={scene} />
      {history.length > 0 && (
        <section>
          <h2>History</h2>
          <EventTimeline of={history.reverse()} />
        </section>
      )}
    </>
  )
}

function GpuDetails({ gpu, scene }: { gpu: Gpu; scene: DashboardContext }): VNode {
  const { name, uuid, reason, hour, now, memoryMib } = gpu
  const evidence = (now?.evidence ?? []).map(
    (one) => [one.atUnixMs, `${formatReasonSentence(one.reason)} (${one.detail})`] as const,
  )
  const facts = {
    State: <Tags spans={describeGpuWork(gpu, scene.view)} />,
    Because: reason && formatReasonSentence(reason),
    Power: now?.powerW === undefined ? undefined : `${now.powerW} W`,
    UUID: uuid,
  }
  return (
    <section>
      <h2>{name}</h2>
      <FactList of={facts} />
      {hour && (
        <div class="charts">
          <HourChart isLarge name="Load" values={hour.gpuPercent} max={100} text={formatPercent} />
          <HourChart
            isLarge
            name="Memory"
            values={hour.usedMib}
            max={memoryMib}
            text={(mib) => `${formatMibAsGib(mib)} GiB`}
          />
          <HourChart isLarge name="Heat" values={hour.temperatureC} max={100} text={formatCelsius} />
        </div>
      )}
      <EventTimeline of={evidence} />
    </section>
  )
}
