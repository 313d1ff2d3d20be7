/**
 * The declaration of a control call. The client, the server, the role check, the audit log, the reference page and the types of
 * handlers all derive from it.
 */
import { z } from 'zod'
import type { TaskId } from '../../base/index.ts'
import type { Roles } from '../roles/role-table.ts'

/** A call's HTTP method and path. `:id` is a task id, which becomes the first argument. Admins may make such a call for a task on any machine. */
type Route = `${'GET' | 'POST'} /v1/${string}`

/** Marks a call that is not audited, because the call changes nothing or belongs to a task that is already in the audit log. */
export const NO_AUDIT = 'no audit'

/** Marks a call's input as a raw byte stream, which may be unbounded. */
export const BYTE_STREAM_INPUT = z.custom<AsyncIterable<Uint8Array>>()

/** An entry of the audit log. It holds only names and ids, never a token, an invite or a command's arguments. */
export interface AuditEntry<Seen = unknown> {
  /** The action's name, such as `task.cancel`. It becomes a label in `/metrics`, so it must not contain free text. */
  readonly action: string
  readonly subject: string
  /** Set for high-volume actions. They are stored with the task events, so that they do not displace other audit entries. */
  readonly isFrequent?: boolean
  /** Called with the call's result, or with each streamed event. Once it returns a string, the change is logged as done with that subject. */
  doneWith?(seen: Seen): string | undefined
}

type Asked<Path extends Route, Input> = [
  ...(Path extends `${string}/:id${string}` ? [id: TaskId] : []),
  ...([Input] extends [never] ? [] : undefined extends Input ? [input?: Input] : [input: Input]),
]

interface Declared<Path extends Route, Input, Seen> {
  readonly route: Path
  /** The call is allowed only if this machine has one of these roles. */
  readonly roles: Roles
  readonly input?: z.ZodType<Input>
  /** The task's worker can also answer this call while the submitter is offline. */
  readonly atWorker?: true
  /** The handler also answers for a task that has moved from the journal to the history. */
  readonly inHistory?: true
  /** Whether these arguments refer to something on the caller's own machine. If so, the call is rejected when it comes from another machine. */
  readonly isLocal?: (...asked: Asked<Path, Input>) => boolean
  /** Builds the audit entry, or returns `undefined` if the call changes nothing with these arguments. */
  readonly audit: typeof NO_AUDIT | ((...asked: Asked<Path, Input>) => AuditEntry<NoInfer<Seen>> | undefined)
}

/** Details for a `control.interrupted` error: what was interrupted, and the command that shows its outcome. */
type Interruption = { readonly what: string; readonly nextCommand: string }

export interface Call<Args extends readonly unknown[] = never, Result = unknown> {
  /** The response format. `value`: a JSON body. `late`: a single frame after a possibly long wait. `events`: frames until the handler returns. */
  readonly answer: 'value' | 'late' | 'events'
  readonly route: Route
  readonly roles: Roles
  readonly input?: z.ZodType
  readonly output?: z.ZodType
  readonly audit: typeof NO_AUDIT | ((...asked: unknown[]) => AuditEntry | undefined)
  readonly isSlow?: true | ((...asked: unknown[]) => boolean)
  /** The call looks for a task on other machines, as those with a task id may, and so can wait for a busy one. */
  readonly findsTask?: true
  /** The call also goes to a node that is outdated (`upgrade-calls.ts`). */
  readonly isForAnyVersion?: boolean
  readonly atWorker?: true
  readonly inHistory?: true
  readonly isLocal?: (...asked: unknown[]) => boolean
  readonly lastEvent?: string
  readonly about?: (task: TaskId | undefined, ...asked: unknown[]) => Interruption
  /** Exists only for type inference, and is never set. */
  readonly signature?: (...args: Args) => Result
}

export const takesTaskId = ({ route }: Call): boolean => route.includes('/:id')

export type Calls = Readonly<Record<string, Call>>

/** Declares a request-response control call. If `output` is omitted, the call returns nothing. */
export const defineCall = <Path extends Route, Input = never, Output = void>(
  declared: Declared<Path, Input, Output> & {
    readonly output?: z.ZodType<Output>
    /** If true, the client waits for the response without a timeout. */
    readonly isSlow?: true | ((...asked: Asked<Path, Input>) => boolean)
    readonly findsTask?: true
  },
): Call<Asked<Path, Input>, Output> => ({ answer: 'value', ...declared }) as never

/** A call that may block indefinitely before it answers. The handler's signal aborts when the caller disconnects. */
export const defineBlockingCall = <Path extends Route, Output, Input = never>(
  declared: Declared<Path, Input, Output> & {
    readonly output: z.ZodType<Output>
    readonly about: (task: TaskId | undefined, ...asked: Asked<Path, Input>) => Interruption
  },
): Call<[...Asked<Path, Input>, signal: AbortSignal], Output> => ({ answer: 'late', ...declared }) as never

export type EventCallback<Event> = (event: Event) => Promise<void>

/** A call that streams events. Each event waits until the previous `report` has settled, so a slow reader slows the handler. */
export const defineStreamCall = <Path extends Route, Event extends { readonly type: string }, Input = never>(
  declared: Declared<Path, Input, Event> & {
    /** Events of type `output` are sent as raw bytes, so the schema need not describe them. */
    readonly output: z.ZodType<Event>
    /** The event type that marks a complete stream. If the stream ends without it, the client throws `control.interrupted`. */
    readonly lastEvent?: NoInfer<Event['type']>
    /** Builds the error details for an interrupted stream. @param task the task in the most recent `state` event. */
    readonly about: (task: TaskId | undefined, ...asked: Asked<Path, Input>) => Interruption
  },
): Call<[...Asked<Path, Input>, report: EventCallback<Event>, signal: AbortSignal], void> =>
  ({ answer: 'events', ...declared }) as never

/** Builds an `about` function that points the user to `populi status` after an interruption. */
export const interruptionWithStatusHint = (what: string) => (): Interruption => ({
  what,
  nextCommand: 'populi status',
})

/** The server-side handler functions for a set of control calls. */
export type ControlCallHandlers<Of extends Calls> = {
  readonly [Name in keyof Of]: Of[Name] extends Call<infer Args, infer Result>
    ? (...args: Args) => Result | Promise<Result>
    : never
}

/**
 * A source of answers about a task that is not in this node's journal, such as its worker, its keeper or the history. It has a handler
 * for each call that it can answer. A handler declines by returning `undefined` in place of a promise.
 */
export type TaskSource<Of extends Calls> = {
  readonly [Name in keyof Client<Of>]?: (
    ...args: Parameters<Client<Of>[Name]>
  ) => ReturnType<Client<Of>[Name]> | undefined
}

/** @returns `undefined` if the source has no answer to the call. */
export function askTaskSource<Of extends Calls>(
  calls: Of,
  source: TaskSource<NoInfer<Of>>,
  { route }: Call,
  args: unknown[],
): Promise<unknown> | undefined {
  const name = Object.keys(source).find((one) => calls[one]?.route === route)
  return name === undefined ? undefined : source[name]?.(...(args as never))
}

/** The client-side functions for a set of calls. */
export type Client<Of extends Calls> = {
  readonly [Name in keyof Of]: Of[Name] extends Call<infer Args, infer Result>
    ? (...args: Args) => Promise<Result>
    : never
}

export const buildCallClient = <Of extends Calls>(
  calls: Of,
  invoke: (call: Call, args: unknown[], name: string) => unknown,
): Client<Of> =>
  Object.fromEntries(
    Object.entries(calls).map(([name, one]) => [name, async (...args: unknown[]) => invoke(one, args, name)]),
  ) as unknown as Client<Of>
