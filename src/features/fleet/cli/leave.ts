/** `populi leave`: removes this machine from its mesh before it is sold, given away or reinstalled. */

import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import type { Command } from 'commander'
import { CodedError, quoteForShell, tryOrUndefined } from '../../../base/index.ts'
import { absolutePath, addCommand, type Cli, confirmWithUser, stopNode } from '../../../cli/index.ts'
import { formatErrorSentences, joinWithAnd, printable } from '../../../cli/render/index.ts'
import type { ExpulsionView, StatusView } from '../../../node/control/index.ts'
import { FILES_CALLS } from '../../files/spec.ts'
import { type DependsView, FLEET_CALLS, type NodeDependent } from '../spec.ts'
import { type Archive, writeArchive } from './archive.ts'

interface LeaveOptions {
  readonly yes?: true
  readonly force?: true
  readonly archive?: string
}

/** The kinds of dependency that block leaving, because work would be lost. The vote is handed over automatically; other kinds only warn. */
const BLOCKING: ReadonlySet<NodeDependent['kind']> = new Set(['schedule', 'task', 'results'])

export function addLeave(cli: Cli, program: Command): void {
  addCommand<LeaveOptions>(cli, program, 'leave', {
    group: 'machines',
    summary: 'take this machine out of its mesh for good, before you sell it',
    description:
      'The command refuses while a task, a result or a schedule needs this machine, or no other one can take its vote. Otherwise the others refuse the machine from now on, its node stops, its service is removed, and its name is free. The data stay on the disk until you delete them. The machine can only join again with a new key.',
    examples: ['populi leave', 'populi leave --archive /mnt/usb/attic'],
    run: (options) => leave(cli, options),
  })
    .option(
      '--archive <folder>',
      'first copy tasks, output, artifacts, events and settings into this new folder',
    )
    .option('--force', 'leave although something needs this machine')
    .option('--yes', 'do not ask')
}

async function leave(cli: Cli, { yes, force, archive: folder }: LeaveOptions): Promise<void> {
  const status = await cli.client.status()
  const { nodeId } = status
  const warnings = await checkNeeds(cli, status, force)
  if (!cli.json) await cli.say(warnings)
  const text = `${nodeId} will leave its mesh, and its node will stop.\n`
  if (!yes && !(await confirmWithUser(cli, text, `Take ${nodeId} out of the mesh for good?`, nodeId))) return
  const archive =
    folder === undefined ? undefined : await writeArchive(cli, absolutePath(cli.io, folder), status)
  // Check again: work may have arrived during the confirmation prompt or the archiving.
  if (!yes || archive !== undefined) await checkNeeds(cli, await cli.client.status(), force)
  const left = await cli.client.expel({ nodes: [nodeId], force })
  const service = await cli.deps.service.status()
  const isServed = service?.dataDir === cli.dataDir
  if (isServed) await cli.deps.service.remove()
  await stopNode(cli, isServed)
  await cli.answer({ dataDir: cli.dataDir, archive, ...left }, () => leftText(cli, nodeId, left, archive))
}

/** @returns the warnings to show to the user. @throws CodedError `leave.needed` */
async function checkNeeds(cli: Cli, status: StatusView, force = false): Promise<string> {
  const { nodeId: node, role = 'admin' } = status
  const found =
    role === 'admin' ? await cli.clientOf(FLEET_CALLS).depends({ node }) : await ownNeeds(cli, status)
  const needs = found.needs.filter(({ kind }) => kind !== 'vote')
  const lines = needs.map(formatErrorSentences)
  if (found.unasked.length > 0)
    lines.push(`${joinWithAnd(found.unasked)} could not be asked what needs ${node}.`)
  if (role !== 'admin')
    lines.push(`Only \`populi depends ${node}\` on an admin knows which schedules need ${node}.`)
  const text = lines.map((line) => `${printable(line)}\n`).join('')
  const blocking = needs.filter(({ kind }) => BLOCKING.has(kind)).map(({ kind, name }) => `${kind} ${name}`)
  if (force || blocking.length === 0) return text
  if (!cli.json) await cli.say(text)
  throw new CodedError('leave.needed', { node, what: joinWithAnd(blocking) })
}

/** A node with the role worker or submitter may not query other nodes, so only its own tasks and stored results are checked. */
async function ownNeeds(
  cli: Cli,
  { nodeId, unfinishedTasks, runningHere }: StatusView,
): Promise<Pick<DependsView, 'needs' | 'unasked'>> {
  const { results } = await cli.clientOf(FILES_CALLS).kept({ on: undefined, deletes: false })
  const needs = results.map(
    ({ taskId }): NodeDependent => ({
      kind: 'results',
      name: taskId,
      when: 'removed',
      message: `the files that task ${taskId} has made are only on ${nodeId}`,
      hint: 'fetch them on the machine that submitted the task',
    }),
  )
  if (unfinishedTasks + runningHere > 0)
    needs.push({
      kind: 'task',
      name: 'that has not ended',
      when: 'off',
      message: `tasks that were submitted or run on ${nodeId} have not ended`,
      hint: 'wait for their end, or cancel them',
    })
  return { needs, unasked: [] }
}

function leftText(
  { dataDir }: Cli,
  nodeId: string,
  left: ExpulsionView,
  archive: Archive | undefined,
): string {
  const { confirmed, silent, orders } = left
  const others = [
    ...(confirmed.length === 0 ? [] : [` ${joinWithAnd(confirmed)} confirmed it.`]),
    ...(silent.length === 0 ? [] : [` ${joinWithAnd(silent)} did not answer.`]),
  ].join('')
  const displaced = join(dataDir, 'files', 'displaced')
  // They may be the only copies, and a database among them never expires.
  const rescue = tryOrUndefined(() => readdirSync(displaced))?.length
    ? `save the files of yours that results have displaced with \`${quoteForShell(['mv', displaced, `${dataDir}-displaced`])}\`, and then `
    : ''
  const lines = [
    `${nodeId} has left the mesh, and its node has stopped.${others}`,
    confirmed.length === 0 &&
      silent.length > 0 &&
      `Run \`populi expel ${nodeId}\` on another machine, because no other machine knows it yet.`,
    confirmed.length > 0 &&
      `Its name is free. \`populi invite --like ${nodeId}\` on an admin invites a successor.`,
    orders.length > 0 &&
      `Its orders do not count any more: ${joinWithAnd(orders.map(({ node, field }) => `${field} of ${node}`))}.`,
    archive &&
      `The archive is in ${printable(archive.path)} (tasks: ${archive.tasks}, events: ${archive.events}).`,
    `Its keys, the output of its tasks, and the names and addresses of your other machines are still in ${dataDir}. To delete them, ${rescue}run \`${quoteForShell(['rm', '-r', dataDir])}\`.`,
  ]
  return lines.map((line) => (line ? `${line}\n` : '')).join('')
}
