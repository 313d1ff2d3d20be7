/** Compares and repeats tasks, from the requests that the files process has stored with their inputs. */

import {
  CodedError,
  formatDatasetState,
  isSameDatasetState,
  listDatasetOptions,
  quoteForShell,
  type TaskId,
  toCodedError,
  tryOrUndefined,
  withDatasetOptions,
} from '../../../base/index.ts'
import { formatDuration, GRID_VARIABLE } from '../../../base/values/index.ts'
import {
  CORE_CALLS,
  type RetryChanges,
  type RunRequest,
  runRequestSchema,
  type TaskDetailView,
  type TaskView,
} from '../../../node/control/index.ts'
import {
  applyRetryChanges,
  buildRetryRequest,
  buildSecretPatterns,
  fromJson,
  type Host,
  maskSecretsInText,
  openExported,
  type SecretsLookup,
  withArrayLine,
} from '../../../node/index.ts'
import { readOptionField } from '../../../node/task-options/index.ts'
import { environmentsFeature } from '../../environments/index.ts'
import type { FileTransfers } from '../../files/index.ts'
import { SECRET_CALLS } from '../../secrets/spec.ts'
import type { RunDifference } from '../spec.ts'

type Facts = Readonly<Record<string, string | undefined>>

/** These fields have lines of their own, or say nothing about what a task computes. */
const UNCOMPARED = /^(argv|env|environment\.isNamed|folder|secrets|secretValues|array\.lines|name|keeper|on)$/

export class PastRuns {
  private readonly host: Host
  private readonly files: () => FileTransfers['client']
  private readonly viewOf: (id: TaskId) => Promise<TaskDetailView>

  constructor(host: Host, files: PastRuns['files'], viewOf: PastRuns['viewOf']) {
    this.host = host
    this.files = files
    this.viewOf = viewOf
  }

  /** The request of a task as it was typed. That of an array member is narrowed to a single task. */
  async readRequest(id: TaskId): Promise<RunRequest | undefined> {
    const stored = await this.files().call('readSubmission', { task: id })
    if (stored === null) return undefined
    const whole = fromJson(runRequestSchema, stored.request, 'stored request')
    const { array, ...single } = whole
    if (stored.task === id || array === undefined) return whole
    const index = indexAt(array.indices, Number(id) - Number(stored.task) - 1)
    const member = withArrayLine(single, array, index)
    return {
      ...member,
      env: { ...member.env, POPULI_ARRAY_INDEX: String(index) },
      on: array.machines?.[index - 1] ?? member.on,
      name: member.name && `${member.name}[${array.machines?.[index - 1] ?? index}]`,
      folder: member.folder && { ...member.folder, isShared: undefined },
    }
  }

  async compare(one: TaskId, other: TaskId | undefined): Promise<RunDifference> {
    const read = (id: TaskId) => Promise.all([this.viewOf(id), this.readRequest(id)])
    const [[view, request], [otherView, otherRequest] = []] = await Promise.all([
      read(one),
      other && read(other),
    ])
    const secretFiles = [request, otherRequest].flatMap((each) => Object.values(each?.secrets ?? {}))
    let unknown: string | undefined
    const compared = await this.files()
      .call('compareInputs', { one, other, secretFiles })
      .catch((thrown: unknown) => {
        const error = toCodedError(thrown)
        if (error.code !== 'files.inputs_unknown' || other === undefined) throw error
        if (view.folder ?? otherView?.folder) unknown = error.message
      })
    const hasRequests = request !== undefined && otherRequest !== undefined
    const [a, b] = otherView
      ? [
          this.listFacts(view, hasRequests ? request : undefined),
          this.listFacts(otherView, hasRequests ? otherRequest : undefined),
        ]
      : [listGitFacts(view.folder?.git), listGitFacts(compared?.git)]
    const sameDatasets = (view.datasets ?? [])
      .filter(({ name, state }) =>
        otherView?.datasets?.some((each) => each.name === name && isSameDatasetState(each.state, state)),
      )
      .map(({ name }) => `data set ${name}`)
    const options = [
      ...listDifferences(a, b)
        .filter(({ name }) => !sameDatasets.includes(name))
        .map(hideVariableValues),
      ...(await this.comparePackages(request, other ? otherRequest : 'now')),
    ]
    const { files = [], changed = 0 } = compared ?? {}
    const secrets = await this.listSecretPatterns([
      [one, request],
      [other, otherRequest],
    ])
    return hideSecrets({ options, files, moreFiles: changed - files.length, unknown }, secrets)
  }

  /** Has all stored secrets, because a config can hold one that the task was never given. */
  private async listSecretPatterns(
    tasks: readonly (readonly [TaskId | undefined, RunRequest | undefined])[],
  ) {
    const store = this.host.hooks.one('secrets')
    if (store === undefined) return []
    const stored = await this.host.control.as('node', SECRET_CALLS).secrets()
    const lookups: SecretsLookup[] = [
      ...stored.map(({ name }) => ({ secrets: { [name]: 'store' } })),
      ...tasks.flatMap(([taskId, request]) => (taskId && request ? { ...request, taskId } : [])),
    ]
    // The values from a shell or an env file are gone when their task has ended.
    return buildSecretPatterns(
      lookups.flatMap((one) => Object.entries(tryOrUndefined(() => store.valuesOf(one)) ?? {})),
    )
  }

  /** If only one has an environment, that is the difference. */
  private async comparePackages(
    one: RunRequest | undefined,
    other: RunRequest | 'now' | undefined,
  ): Promise<RunDifference['options']> {
    const environments = this.host.use(environmentsFeature)
    if (environments === undefined || one === undefined || other === undefined) return []
    const [a, b] = await Promise.all([
      environments.listVersions(one),
      other === 'now' ? environments.listVersions(one, true) : environments.listVersions(other),
    ])
    return a['python'] && b['python']
      ? listDifferences(a, b).map((line) => ({ ...line, name: `package ${line.name}` }))
      : listDifferences(
          { environment: a['python'] && `Python ${a['python']}` },
          { environment: b['python'] && `Python ${b['python']}` },
        )
  }

  /** @throws CodedError `files.inputs_unknown`, `files.inputs_gone`, `task.no_retry` */
  async repeat(
    id: TaskId,
    secretValues: RunRequest['secretValues'],
    changes?: RetryChanges,
  ): Promise<TaskView> {
    const { node, control } = this.host
    const request = await this.readRequest(id)
    if (request?.folder === undefined) throw new CodedError('files.inputs_unknown', { taskId: id })
    if (request.terminal) throw new CodedError('task.no_retry', { taskId: id, why: 'it needs a terminal' })
    const record = node.submitter.get(id)?.task.record
    if (record?.endedUnixMs !== undefined) buildRetryRequest(record, { onlyFailed: false }, node.submitter)
    const repeated: RunRequest = {
      ...request,
      after: undefined,
      replaces: undefined,
      deadlineUnixMs: undefined,
      traceparent: undefined,
      input: undefined,
      awaitsStart: false,
      secretValues,
      folder: { ...request.folder, followsEdits: undefined },
      retryOf: id,
      sameCodeAs: id,
      datasets: await this.readDatasetStates(id, request),
    }
    return (await control.handlerOf(CORE_CALLS.submit)(
      applyRetryChanges(this.host.taskOptions, repeated, changes),
    )) as TaskView
  }

  /** The array knows all workers that have a state, and also the state of a member that never ran. */
  private async readDatasetStates(
    id: TaskId,
    { demand, datasets }: RunRequest,
  ): Promise<RunRequest['datasets']> {
    if (listDatasetOptions(demand?.resources).length === 0) return undefined
    const core = this.host.control.as('node', CORE_CALLS)
    const task = await core.task(id)
    const whole = task.partOf && (await core.task(task.partOf))
    return withDatasetOptions(whole?.datasets ?? task.datasets ?? datasets, demand?.resources)
  }

  /** The values of the exported variables that the task has got. */
  readExported(request: RunRequest | undefined): Readonly<Record<string, string>> {
    const values = openExported(this.host.hooks.one('secrets')?.cipher, request)
    return values instanceof CodedError ? {} : values
  }

  /** Without a request, as for a task without a folder, only the view is known. */
  private listFacts(view: TaskDetailView, request: RunRequest | undefined): Facts {
    const options = this.host.taskOptions.flatMap((option) => {
      const value = UNCOMPARED.test(option.field) ? undefined : readOptionField(request ?? view, option)
      // In these fields, a view has the state of the task instead of what was typed.
      if (request === undefined && ['fallback', 'array'].includes(option.field)) return []
      const text =
        typeof value === 'number' && option.field.endsWith('Ms') && !option.field.endsWith('UnixMs')
          ? formatDuration(value)
          : value
      return value === undefined || (Array.isArray(value) && value.length === 0)
        ? []
        : [
            [
              option.field,
              option.flag.replace(/ .*/, ''),
              typeof text === 'string' ? text : JSON.stringify(text),
            ],
          ]
    })
    const variables = { ...this.readExported(request), ...request?.env }
    // Several flags can share one field.
    const flags = new Map(options.toReversed().map(([field, flag, text]) => [field, [flag, text]]))
    return {
      command: quoteForShell(request?.argv ?? view.argv),
      ...Object.fromEntries(flags.values()),
      ...Object.fromEntries(Object.entries(variables).map(([name, value]) => [`$${name}`, value])),
      secrets:
        Object.keys(request?.secrets ?? {})
          .sort()
          .join(', ') || undefined,
      folder: (request ?? view).folder?.path,
      ...listGitFacts(view.folder?.git),
      ...Object.fromEntries(
        (view.datasets ?? []).map((one) => [`data set ${one.name}`, formatDatasetState(one)]),
      ),
      machine: view.node,
      GPU: view.gpus?.join(', '),
    }
  }
}

const listDifferences = (a: Facts, b: Facts): RunDifference['options'] =>
  [...new Set([...Object.keys(a), ...Object.keys(b)])]
    .filter((name) => a[name] !== b[name])
    .map((name) => ({ name, one: a[name], other: b[name] }))

/** The values of a grid and the index of a member are in every view anyway. */
function hideVariableValues(option: RunDifference['options'][number]): typeof option {
  const { name, one, other } = option
  if (!name.startsWith('$') || [GRID_VARIABLE, 'POPULI_ARRAY_INDEX'].includes(name.slice(1))) return option
  const changed = one === undefined ? 'set' : 'another value'
  return { name, one: one === undefined ? one : 'set', other: other === undefined ? other : changed }
}

/** A file with a secret is only named, because a masked patch would not apply. */
function hideSecrets(
  difference: RunDifference,
  secrets: ReturnType<typeof buildSecretPatterns>,
): RunDifference {
  const mask = (text: string | undefined) => text && maskSecretsInText(secrets, text)
  return {
    ...difference,
    options: difference.options.map(({ name, one, other }) => ({ name, one: mask(one), other: mask(other) })),
    files: difference.files.map((file) =>
      secrets.some(({ bytes }) => file.patch?.includes(bytes.toString()))
        ? { path: file.path, change: file.change, because: 'secret' }
        : file,
    ),
  }
}

const listGitFacts = (git: NonNullable<TaskView['folder']>['git']): Facts => ({
  branch: git?.branch,
  commit: git && `${git.commit.slice(0, 12)}${git.isDirty ? ' with uncommitted changes' : ''}`,
})

function indexAt(ranges: readonly (readonly [number, number])[], position: number): number {
  let left = position
  for (const [first, last] of ranges) {
    if (left <= last - first) return first + left
    left -= last - first + 1
  }
  return Number.NaN
}
