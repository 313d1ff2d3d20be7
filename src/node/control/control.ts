/** Dispatches control calls to their handlers. All callers go through this file, so that every change is audited with the caller's name. */

import { assert, CodedError, type TaskId, toCodedError } from '../../base/index.ts'
import {
  type AuditEntry,
  buildCallClient,
  type Call,
  type Calls,
  type Client,
  type ControlCallHandlers,
  type EventCallback,
  NO_AUDIT,
  takesTaskId,
} from './call.ts'

type Handler = (...args: unknown[]) => unknown
export type AuditedChange = Omit<AuditEntry, 'doneWith'> & {
  /** The caller that made the change, such as `command line`, `machine attic` or `http 10.8.0.2`. */
  readonly who: string
}

interface AuditLog {
  record(change: AuditedChange, failure?: string): void
  attempt<Result>(change: AuditedChange, make: () => Result): Result
}

/** Lets a feature answer a call about a task. Returns `undefined` to use the call's regular handler. */
type Elsewhere = (id: TaskId, call: Call, args: unknown[]) => Promise<unknown> | undefined

export class ControlDispatcher {
  private readonly audit: AuditLog
  private readonly routes = new Map<string, { readonly call: Call; readonly handler: Handler }>()

  private readonly elsewhere: Elsewhere

  constructor(audit: AuditLog, elsewhere: Elsewhere = () => undefined) {
    this.audit = audit
    this.elsewhere = elsewhere
  }

  add<Of extends Calls>(calls: Of, handlers: NoInfer<ControlCallHandlers<Of>>): void {
    const named = handlers as Readonly<Record<string, Handler>>
    for (const [name, call] of Object.entries(calls)) {
      assert(!this.routes.has(call.route), `${call.route} is declared twice`)
      this.routes.set(call.route, { call, handler: (...args) => named[name]?.(...args) })
    }
  }

  find(route: string): Call | undefined {
    return this.routes.get(route)?.call
  }

  /** Returns an in-process client, which skips the role check. @param who the caller, such as `browser 1` or `rule nightly`. */
  as<Of extends Calls>(who: string, calls: Of): Client<Of> {
    return buildCallClient(calls, (call, args) => this.invoke(who, call, args))
  }

  /** Returns the call's local handler, which neither forwards to other machines nor writes to the audit log. */
  handlerOf({ route }: Call): Handler {
    const handler = this.routes.get(route)?.handler
    if (handler === undefined) throw new CodedError('wire.unknown_type', { what: 'control call', got: route })
    return handler
  }

  /** Runs a control call, and records it in the audit log if it is audited. @param instead a handler to use in place of the registered one. */
  invoke(who: string, call: Call, args: unknown[], instead?: Handler): unknown {
    const own = this.handlerOf(call)
    const anywhere: Handler = (...all) => this.elsewhere(all[0] as TaskId, call, all) ?? own(...all)
    const handler = instead ?? (takesTaskId(call) ? anywhere : own)
    const entry = call.audit === NO_AUDIT ? undefined : call.audit(...args)
    if (entry === undefined) return handler(...args)
    if (entry.doneWith === undefined) return this.audit.attempt({ who, ...entry }, () => handler(...args))
    return this.watch({ who, ...entry }, call, handler, args)
  }

  private async watch(
    entry: AuditEntry & AuditedChange,
    call: Call,
    handler: Handler,
    args: unknown[],
  ): Promise<unknown> {
    let isDone = false
    const see = <Seen>(seen: Seen): Seen => {
      const subject = isDone ? undefined : entry.doneWith?.(seen)
      if (subject !== undefined) this.audit.record({ ...entry, subject })
      isDone ||= subject !== undefined
      return seen
    }
    let failure = 'operation.cancelled'
    try {
      if (call.answer !== 'events') return see(await handler(...args))
      const report = args.at(-2) as EventCallback<unknown>
      return await handler(...args.with(-2, (event: unknown) => report(see(event))))
    } catch (thrown) {
      failure = toCodedError(thrown).code
      throw thrown
    } finally {
      if (!isDone) this.audit.record(entry, failure)
    }
  }
}
