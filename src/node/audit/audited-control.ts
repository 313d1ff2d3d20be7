/** Records the calls of `NodeControl` that change something, under the name of their caller. */
import { toCodedError } from '../../base/index.ts'
import type { NodeControl } from '../control/node-control.ts'
import type { CopyRequestView } from '../control/views/copy-view.ts'
import type { RunEvent } from '../control/views/task-view.ts'
import { type Audit, mutingChange, orderAction } from './audit.ts'

/** @param who the caller, such as `command line`, `browser 1` or `rule nightly`. */
export function audited(control: NodeControl, audit: Audit, who: string): NodeControl {
  const recorded = { ...changes(control, audit, who), ...submissions(control, audit, who) }
  return new Proxy(control, {
    get(_, name) {
      const call: unknown = Reflect.get(Object.hasOwn(recorded, name) ? recorded : control, name)
      return typeof call === 'function' ? call.bind(control) : call
    },
  })
}

function changes(control: NodeControl, audit: Audit, who: string): Partial<NodeControl> {
  const change = <Result>(action: string, subject: string, make: () => Result): Result =>
    audit.attempt({ who, action, subject }, make)
  return {
    cancel: (id, options) =>
      change(options?.force ? 'task.abandon' : 'task.cancel', id, () => control.cancel(id, options)),
    cancelAt: (task) => change('task.cancel', `${task.taskId} of ${task.node}`, () => control.cancelAt(task)),
    revoke: (lease) =>
      change(lease.force ? 'lease.force' : 'lease.revoke', `${lease.leaseId}`, () => control.revoke(lease)),
    order: (order) => change(orderAction(order.field, order.on), order.node, () => control.order(order)),
    expel: (asked) => change('node.expel', asked.nodes.join(' '), () => control.expel(asked)),
    lend: (asked) =>
      asked.on === undefined
        ? control.lend(asked)
        : change(asked.on ? 'node.lend' : 'node.lend_off', '', () => control.lend(asked)),
    models(asked) {
      const set = (['enabled', 'share'] as const).filter((name) => asked[name] !== undefined)
      if (set.length === 0) return control.models(asked)
      return change('models.set', set.map((name) => `${name}=${asked[name]}`).join(' '), () =>
        control.models(asked),
      )
    },
    reactions(asked) {
      const make = () => control.reactions(asked)
      if (asked.does === 'mute') return audit.attempt({ who, ...mutingChange(asked.forMs) }, make)
      return asked.does === 'reload' ? change('rules.reload', '', make) : make()
    },
    stop: () => change('node.stop', '', () => control.stop()),
    switches(asked) {
      if (asked.change === undefined) return control.switches(asked)
      const { name, on, everywhere } = asked.change
      const subject = everywhere ? `${name} everywhere` : name
      return change(on ? 'switch.on' : 'switch.off', subject, () => control.switches(asked))
    },
    rollout(asked) {
      const make = () => control.rollout(asked)
      if (asked.does === 'wrong') return change('reaction.wrong', `${asked.id}`, make)
      const subject = asked.does === 'next' && asked.anyway ? `remote, anyway: ${asked.anyway}` : 'remote'
      return asked.does === 'check' ? make() : change(`rollout.${asked.does}`, subject, make)
    },
    absence: (asked) =>
      asked.does === 'show'
        ? control.absence(asked)
        : change(`absence.${asked.does}`, asked.node, () => control.absence(asked)),
    releaseGpu: (uuid) => change('gpu.release', uuid, () => control.releaseGpu(uuid)),
    invite: (asked) =>
      change('invite.create', asked.role ?? (asked.like ? `like ${asked.like}` : 'admin'), () =>
        control.invite(asked),
      ),
    artifacts: (id, asked) =>
      asked.add === undefined
        ? control.artifacts(id, asked)
        : change('artifact.add', id, () => control.artifacts(id, asked)),
    pageLink: (asked) => change('page.link', asked.on ?? asked.via ?? '', () => control.pageLink(asked)),
    browsers: (asked) =>
      asked.signOut === undefined
        ? control.browsers(asked)
        : change('page.sign_out', `${asked.signOut}`, () => control.browsers(asked)),
    importHub: (asked) => change('hub.import', '', () => control.importHub(asked)),
    backup: () => change('mesh.backup', '', () => control.backup()),
    kept: (asked) =>
      asked.deletes ? change('files.clean', asked.on ?? '', () => control.kept(asked)) : control.kept(asked),
    results: (id, asked) => change(`results.${asked.does}`, id, () => control.results(id, asked)),
    async copy(asked, report, signal) {
      const copy = { who, action: 'files.copy', subject: `${placeOf(asked.from)} to ${placeOf(asked.to)}` }
      // An interrupted copy resolves too.
      let isCopied = false
      const watch: typeof report = (notice) => {
        isCopied ||= notice.type === 'copied'
        return report(notice)
      }
      await control.copy(asked, watch, signal).catch((thrown: unknown) => {
        audit.record(copy, toCodedError(thrown).code)
        throw thrown
      })
      audit.record(copy, isCopied ? undefined : 'operation.cancelled')
    },
  }
}

const placeOf = ({ node, path }: CopyRequestView['to']): string => (node ? `${node}:${path}` : path)

/** A task is recorded as soon as it has an id. How it ends is told by its own events. */
function submissions(control: NodeControl, audit: Audit, who: string): Partial<NodeControl> {
  const record = (subject: string, failure?: string): void =>
    audit.record({ who, action: 'task.submit', subject, isFrequent: true }, failure)
  return {
    retry: (id, asked) =>
      audit.attempt({ who, action: 'task.retry', subject: id }, () => control.retry(id, asked)),
    schedules(asked) {
      const make = () => control.schedules(asked)
      if (asked.does === 'list' || asked.does === 'show' || asked.does === 'plan') return make()
      return audit.attempt({ who, action: `schedule.${asked.does}`, subject: asked.name }, make)
    },
    async submit(request) {
      const task = await control.submit(request).catch((thrown: unknown) => {
        record('', toCodedError(thrown).code)
        throw thrown
      })
      record(task.taskId)
      return task
    },
    async run(request, report, signal) {
      let hasId = false
      const watch = (event: RunEvent): Promise<void> => {
        if (!hasId && event.type === 'state') {
          hasId = true
          record(event.taskId)
        }
        return report(event)
      }
      await control.run(request, watch, signal).catch((thrown: unknown) => {
        if (!hasId) record('', toCodedError(thrown).code)
        throw thrown
      })
    },
  }
}
