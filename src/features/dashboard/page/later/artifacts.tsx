/** The artifacts of a task. Images use `img`, in which an SVG cannot run scripts. Other files are shown as plain text or not at all. */

import type { VNode } from 'preact'
import { useEffect, useMemo, useState } from 'preact/hooks'
import { formatSize, KiB, MiB } from '../../../../base/index.ts'
import type { ArtifactView } from '../../../artifacts/spec.ts'
import { CallFailureBanner } from '../banners.tsx'
import { callNode, type PageCallResult } from '../calls.ts'
import { usePolledCall } from '../live.ts'
import {
  base64ToBytes,
  MESH_QUERY_OPTIONS,
  ScrollingOutput,
  SLOW_TIMEOUT_MS,
  saveAsDownload,
} from './parts.tsx'

/** The newest few artifacts are expanded by default, unless they are tables or too large for a phone. */
const UNFOLDED_MAX = 4
const UNFOLDED_BYTES_MAX = MiB
const TEXT_BYTES_MAX = 256 * KiB

export function Artifacts({ taskId }: { taskId: string }): VNode | null {
  const { artifacts = [], trouble: problem } =
    usePolledCall('artifacts', { taskId }, MESH_QUERY_OPTIONS).value ?? {}
  if (artifacts.length === 0 && problem === undefined) return null
  const newest = artifacts.slice(-UNFOLDED_MAX)
  const { compare } = new Intl.Collator(undefined, { numeric: true })
  return (
    <section aria-label="Artifacts">
      <h2>Artifacts</h2>
      {problem !== undefined && <p class="banner yellow">{problem}</p>}
      {artifacts
        .toSorted((one, other) => compare(one.name, other.name))
        .map((one) => (
          <Artifact key={one.name} taskId={taskId} {...one} isNew={newest.includes(one)} />
        ))}
    </section>
  )
}

type ArtifactProps = ArtifactView & { readonly taskId: string; readonly isNew: boolean }

function Artifact({ taskId, name, bytes, atUnixMs, isNew }: ArtifactProps): VNode {
  const [isOpen, setOpen] = useState(isNew && bytes <= UNFOLDED_BYTES_MAX && !/\.(csv|jsonl)$/.test(name))
  const [isLoading, setLoading] = useState(false)
  const [got, setGot] = useState<PageCallResult<'artifact'> & { atUnixMs: number }>()
  useEffect(() => {
    if (!isOpen) return setGot(undefined)
    if (isLoading || got?.atUnixMs === atUnixMs) return
    setLoading(true)
    void callNode('artifact', { taskId, name }, SLOW_TIMEOUT_MS).then((answer) => {
      setGot({ ...answer, atUnixMs })
      setLoading(false)
    })
  }, [isOpen, isLoading, atUnixMs])
  return (
    <details class="artifact" open={isOpen} onToggle={({ currentTarget }) => setOpen(currentTarget.open)}>
      <summary>
        {name} <span class="dim">{formatSize(bytes)}</span>
      </summary>
      <CallFailureBanner failure={got?.failure} />
      {got?.value && <Content name={name} base64={got.value.base64} />}
    </details>
  )
}

function Content({ name, base64 }: { name: string; base64: string }): VNode {
  const bytes = useMemo(() => base64ToBytes(base64), [base64])
  const picture = /\.(png|jpe?g|gif|webp|avif|svg)$/.exec(name.toLowerCase())?.[1]?.replace('svg', 'svg+xml')
  const isText = picture === undefined && bytes.length <= TEXT_BYTES_MAX && !bytes.includes(0)
  return (
    <>
      {picture !== undefined && <img alt={name} src={`data:image/${picture};base64,${base64}`} />}
      {isText && <ScrollingOutput text={new TextDecoder().decode(bytes)} />}
      <button type="button" aria-label={`Save ${name}`} onClick={() => saveAsDownload(name, [bytes])}>
        Save
      </button>
    </>
  )
}
