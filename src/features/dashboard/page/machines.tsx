/** The list of machines, with a line for each GPU and one for CPU, memory and disk. */

import type { VNode } from 'preact'
import { formatLinkStatus, hasLinkProblem, shortenGpuName } from '../../../cli/render/index.ts'
import {
  buildUsageMeters,
  describeGpuWork,
  describeMachineWork,
  formatGpuMemory,
  formatNoGpuLabel,
  formatOfflineStatus,
  type Gpu,
  isMachineOnline,
  METRICS_STALE_MS,
  machineStatusLabels,
  type ResourceUsageGauge,
} from '../../overview/render/index.ts'
import type { MeshMachineView } from '../../overview/spec.ts'
import { DrainButton } from './actions.tsx'
import { formatCelsius, formatPercent, HourChart } from './chart.tsx'
import { buildDialogLink } from './live.ts'
import { Tags } from './parts.tsx'
import type { DashboardContext, MachineProps } from './scene.ts'

export function Machines({
  machines,
  scene,
}: {
  machines: readonly MeshMachineView[]
  scene: DashboardContext
}): VNode {
  const ordered = [...machines.filter(isMachineOnline), ...machines.filter((one) => !isMachineOnline(one))]
  return (
    <section aria-label="Machines" class="wide">
      <h2>Machines</h2>
      <ul class="card">
        {ordered.map((machine) => (
          <Machine key={machine.nodeId} machine={machine} scene={scene} />
        ))}
        {ordered.length === 0 && <li class="dim">No machine matches.</li>}
      </ul>
    </section>
  )
}

export function describeMachineLink(machine: MeshMachineView): string | undefined {
  if (machine.self) return 'this machine'
  return isMachineOnline(machine) ? formatLinkStatus(machine) : formatOfflineStatus(machine)
}

function Machine({ machine, scene }: MachineProps): VNode {
  const { nodeId, gpus, figures, status } = machine
  const isAway = !isMachineOnline(machine)
  const isOld = figures.from === 'told' && (figures.ageMs ?? 0) >= METRICS_STALE_MS
  const colour = hasLinkProblem(machine) || status === 'suspect' ? 'yellow' : 'green'
  return (
    <li class={`machine${isAway || isOld ? ' old' : ''}`}>
      <div class="subject">
        <i class={`dot ${isAway ? 'hollow' : colour}`} />
        <a href={buildDialogLink('machine', nodeId)}>{nodeId}</a>
        <p class="dim">{describeMachineLink(machine)}</p>
        {!isAway && gpus.length === 0 && (machine.others.length > 0 || status === 'legacy') && (
          <p class="dim">{formatNoGpuLabel(machine)}</p>
        )}
        <Tags spans={machineStatusLabels(machine)} />
      </div>
      {!isAway && (
        <div class="gpus">
          {gpus.map((gpu) => (
            <GpuLine key={gpu.uuid} gpu={gpu} scene={scene} />
          ))}
          <div class="usage">
            <UsageMeters of={buildUsageMeters(machine)} />
            {gpus.length === 0 && <Tags spans={describeMachineWork(machine, scene.view)} />}
          </div>
        </div>
      )}
      {!isAway && <DrainButton machine={machine} scene={scene} />}
    </li>
  )
}

export function UsageMeters({ of }: { of: readonly ResourceUsageGauge[] }): VNode {
  return (
    <div class="meters">
      {of.map(({ name, text, used, isLow }) => (
        <span
          key={name}
          class={isLow ? 'meter red' : 'meter'}
          style={used === undefined ? { background: 'none' } : { '--used': `${Math.round(used * 100)}%` }}
        >
          <span class="dim">{name}</span> <span>{text}</span>
        </span>
      ))}
    </div>
  )
}

function GpuLine({ gpu, scene }: { gpu: Gpu; scene: DashboardContext }): VNode {
  const { name, hour, now, memoryMib, freeMib } = gpu
  const usedShare = (now?.usedMib ?? memoryMib - freeMib) / (memoryMib || 1)
  return (
    <div class="gpu">
      <span class="name">{shortenGpuName(name)}</span>
      {hour && <HourChart name="Load" values={hour.gpuPercent} max={100} text={formatPercent} />}
      {now?.gpuPercent !== undefined && <b class="load">{formatPercent(now.gpuPercent)}</b>}
      {now?.temperatureC !== undefined && <span class="heat">{formatCelsius(now.temperatureC)}</span>}
      <span class="meter memory" style={{ '--used': `${Math.round(usedShare * 100)}%` }}>
        {formatGpuMemory(gpu)}
      </span>
      <Tags spans={describeGpuWork(gpu, scene.view)} />
    </div>
  )
}
