/** Describes folders that travel with commands. */
import { relative } from 'node:path'
import { commandLine, LIMITS, SIZE_UNITS, sizeText } from '../../base/index.ts'
import type { ComeHomeView, CopyNotice, FilesMoved, LeftOutView, TaskView } from '../../node/control/index.ts'
import { printable } from './text.ts'
import { ago, duration, milliseconds, moment } from './time.ts'

const LEFT_OUT_NAMED_MAX = 5
const NAMED_MAX = 3
const MINUTE_MS = 60_000

/** Such as `2026-12-27`. */
const day = (unixMs: number): string => moment(unixMs).slice(0, 10)

const count = (files: number): string => (files === 1 ? '1 file' : `${files} files`)

/** Such as `3 files (1.2 GB)`. */
export const countedText = ({ files, bytes }: { files: number; bytes: number }): string =>
  `${count(files)} (${sizeText(bytes)})`

/**
 * What goes along, and what does not. A person must not have to guess why a file is missing there.
 * @param start the subfolder in which the person is, and from which `--with` counts.
 */
export function alongText(
  folder: { files: number; bytes: number; leftOut: readonly LeftOutView[] },
  start = '',
): string {
  const { files, bytes, leftOut } = folder
  const along = `${count(files)} (${sizeText(bytes)}) ${files === 1 ? 'goes' : 'go'} along`
  if (leftOut.length === 0) return along
  const named = mostMissed(leftOut).map((one) => leftOutText(one, start))
  const more = leftOut.length - named.length
  return `${along}; left out: ${named.join(', ')}${more > 0 ? ` and ${more} more` : ''}`
}

/** What belongs to one machine is missed least, and then what is small. */
function mostMissed(leftOut: readonly LeftOutView[]): readonly LeftOutView[] {
  const weightOf = ({ because, bytes = Number.MAX_VALUE }: LeftOutView): number =>
    because === 'machine' ? -1 / (bytes + 1) : bytes
  const chosen = new Set(
    leftOut.toSorted((one, other) => weightOf(other) - weightOf(one)).slice(0, LEFT_OUT_NAMED_MAX),
  )
  return leftOut.filter((one) => chosen.has(one))
}

function leftOutText({ path, bytes, because, by }: LeftOutView, start: string): string {
  const why = {
    machine: undefined,
    ignored: `${printable(by ?? 'a rule')} names it, \`--with ${printable(commandLine([relative(`/${start}`, `/${path}`)]))}\` takes it along`,
    leads_out: 'a link that leads out of the folder',
    special: 'neither a file nor a folder',
    name: 'its name is not valid UTF-8',
  }[because]
  const about = [bytes === undefined ? undefined : sizeText(bytes), why].filter((part) => part !== undefined)
  return `${printable(path)}${about.length === 0 ? '' : ` (${about.join('; ')})`}`
}

/** Such as `to attic: 5.7 of 9.4 GB, 31 of 240 files, 112 MB/s, 33 s left`. */
export function movedText(
  { way, files, filesTotal, bytes, bytesTotal }: FilesMoved,
  node: string | undefined,
  bytesPerSecond: number,
): string {
  const where = way === 'out' ? `to ${node ?? 'the worker'}` : `from ${node ?? 'the worker'}`
  const left = bytesPerSecond > 0 ? Math.ceil((bytesTotal - bytes) / bytesPerSecond) : undefined
  const speed = left === undefined ? '' : `, ${sizeText(bytesPerSecond)}/s, ${duration(left * 1000)} left`
  return `${where}: ${partOf(bytes, bytesTotal)}, ${files} of ${count(filesTotal)}${speed}`
}

/** Such as `1 file (4.1 GB) came from attic in 41 s`. @param here this machine is the receiver, the sender, or neither. */
export function copiedText(
  { files, bytes, from, to }: Extract<CopyNotice, { type: 'copied' }>,
  here: 'receives' | 'sends' | undefined,
  ms: number,
): string {
  const ways = { receives: `came from ${from}`, sends: `went to ${to}` }
  const way = here === undefined ? `went from ${from} to ${to}` : ways[here]
  return `${count(files)} (${sizeText(bytes)}) ${way} in ${ms < 1000 ? milliseconds(ms) : duration(Math.round(ms / 1000) * 1000)}`
}

/** Both sizes in the unit of the larger one, which is named once. */
function partOf(bytes: number, total: number): string {
  const whole = sizeText(total)
  const unit = whole.slice(whole.lastIndexOf(' ') + 1)
  const power = (SIZE_UNITS as readonly string[]).indexOf(unit) + 1
  const part = bytes / 1000 ** power
  return `${power === 0 || part >= 10 ? Math.round(part) : part.toFixed(1)} of ${whole}`
}

/**
 * Follows the outcome of the command: `3 files (1.2 GB) came home: a, b, c`.
 * @param now given when they may have come long ago: `3 files (1.2 GB) came home 3 h ago: a, b, c`.
 */
export function homeText(
  { state, files, bytes, names, atUnixMs }: ComeHomeView,
  now?: number,
): string | undefined {
  if (files === 0) return undefined
  if (state !== 'home') return undefined
  const named = names.slice(0, NAMED_MAX).map(printable)
  const more = files - named.length
  const passedMs = now === undefined || atUnixMs === undefined ? 0 : now - atUnixMs
  const when = passedMs < MINUTE_MS ? '' : ` ${ago(passedMs)}`
  return `${count(files)} (${sizeText(bytes)}) came home${when}: ${named.join(', ')}${more > 0 ? ` and ${more} more` : ''}`
}

/** Everything about the files that a person should know after the end, one sentence for each. */
export function homeRemarks({ taskId, node: worker, folder, endedUnixMs }: TaskView): readonly string[] {
  const home = folder?.home
  if (home === undefined) return []
  const node = worker ?? 'the worker'
  const { state, files, bytes, beside, stayed, error } = home
  const remarks = beside.map(
    ({ path, as }) =>
      `${printable(path)} was changed here as well, so the result lies beside it: ${printable(as)}`,
  )
  if (stayed.length > 0)
    remarks.push(
      `the command deleted ${stayed.slice(0, NAMED_MAX).map(printable).join(', ')}${stayed.length > NAMED_MAX ? ` and ${stayed.length - NAMED_MAX} more` : ''}; here ${stayed.length === 1 ? 'it is' : 'they are'} kept, and \`--delete\` would delete ${stayed.length === 1 ? 'it' : 'them'}`,
    )
  const kept = `${count(files)} (${sizeText(bytes)})`
  if (state === 'kept' && files > 0)
    remarks.push(
      `${node} keeps ${kept}${endedUnixMs === undefined ? '' : ` until ${day(endedUnixMs + LIMITS.cancelledResultsKeptMs)}`}; \`populi files ${taskId} --get\` brings ${files === 1 ? 'it' : 'them'}`,
    )
  if (state === 'waiting')
    remarks.push(
      `${kept} of the task still ${files === 1 ? 'waits' : 'wait'} on ${node}: ${printable(error?.message ?? 'it cannot be reached')}\n  hint: ${printable(error?.hint ?? '')}`,
    )
  return remarks
}
