/** Makes one attempt to deliver a message. Its text travels as JSON, on standard input or as one argument, and never through a shell. */
import { spawn } from 'node:child_process'
import { homedir } from 'node:os'
import { z } from 'zod'
import { CodedError, fileTrouble, isSecretVariable, LIMITS, unreachable } from '../../base/index.ts'
import { durationText } from '../../base/values/index.ts'
import { toJson } from '../control/json.ts'
import { absent } from '../control/views/fields.ts'
import { newsSchema } from './news.ts'
import type { Argv, Channel } from './rule.ts'

const TITLE = 'Populi'
/** With these, a server says that it will never take this message. */
const FINAL_STATUSES = [400, 413, 422]
const TOO_SLOW = `it has not finished within ${durationText(LIMITS.noticeSendMsMax)}`

export const messageSchema = z.object({
  /** The same in each attempt, so that a receiver can drop a repetition. */
  id: z.string(),
  text: z.string(),
  /** Both are absent in a trial message. */
  rule: absent(z.string()),
  event: absent(newsSchema),
})
export type Message = z.infer<typeof messageSchema>

/** @throws CodedError `notify.failed`; `notify.refused` when another attempt is useless. Neither contains a secret. */
export async function deliver(channel: Channel, message: Message, stopping: AbortSignal): Promise<void> {
  if (stopping.aborted) throw new CodedError('node.stopping')
  const late = new AbortController()
  const timer = setTimeout(() => late.abort(), LIMITS.noticeSendMsMax)
  try {
    await send(channel, message, AbortSignal.any([stopping, late.signal]))
  } catch (thrown) {
    throw stopping.aborted ? new CodedError('node.stopping') : thrown
  } finally {
    clearTimeout(timer)
  }
}

function send(channel: Channel, message: Message, signal: AbortSignal): Promise<void> {
  const { text } = message
  switch (channel.type) {
    case 'webhook':
      return post(channel, message, signal)
    case 'ntfy':
      return post(channel, { topic: channel.topic, title: TITLE, message: text }, signal)
    case 'command':
      return execute(channel, channel.command, message, signal)
    case 'desktop':
      // The text is the summary, because desktops read markup in the body.
      return execute(channel, ['notify-send', `--app-name=${TITLE}`, '--', text], message, signal)
    default:
      return unreachable(channel)
  }
}

/** What a command learns of the event. */
export function variablesOf({ text, rule, event }: Message): Readonly<Record<string, string>> {
  const values = {
    POPULI_MESSAGE: text,
    POPULI_RULE: rule,
    POPULI_EVENT: event?.type,
    POPULI_EVENT_NODE: event?.node,
    POPULI_EVENT_TASK: event?.detail['taskId'],
    POPULI_EVENT_JSON: toJson(event),
  }
  return Object.fromEntries(
    Object.entries(values).map(([name, value = '']) => [name, `${value}`.replaceAll('\0', '')]),
  )
}

async function post(
  { name: channel, url, token }: Extract<Channel, { url: string }>,
  body: object,
  signal: AbortSignal,
): Promise<void> {
  // The first call of `fetch` loads megabytes of code, which would delay the first message.
  const { request } = process.getBuiltinModule(url.startsWith('https:') ? 'node:https' : 'node:http')
  const headers = {
    'content-type': 'application/json',
    'user-agent': 'populi',
    ...(token !== undefined && { authorization: `Bearer ${token}` }),
  }
  const status = await new Promise<number>((resolve, reject) => {
    request(url, { method: 'POST', headers, signal, agent: false }, (answer) => {
      resolve(answer.statusCode ?? 0)
      answer.destroy()
    })
      .on('error', reject)
      .end(toJson(body))
  }).catch((thrown: unknown) => {
    throw new CodedError('notify.failed', {
      channel,
      why: signal.aborted ? TOO_SLOW : networkTrouble(thrown),
    })
  })
  if (status >= 200 && status < 300) return
  const why = `its server has answered with HTTP status ${status}`
  throw new CodedError(FINAL_STATUSES.includes(status) ? 'notify.refused' : 'notify.failed', { channel, why })
}

/** Only the code, because the message of the error may contain the address. */
const networkTrouble = (thrown: unknown): string =>
  `its server cannot be reached${thrown instanceof Error && 'code' in thrown ? ` (${thrown.code})` : ''}`

function execute(
  { name: channel }: Channel,
  [program, ...args]: Argv,
  message: Message,
  signal: AbortSignal,
): Promise<void> {
  const inherited = Object.entries(process.env).filter(([name]) => !isSecretVariable(name))
  const env = { ...Object.fromEntries(inherited), ...variablesOf(message) }
  return new Promise((resolve, reject) => {
    const fail = (why: string): void => reject(new CodedError('notify.failed', { channel, why }))
    // The output is dropped, because programs such as curl repeat their secret arguments in it.
    const child = spawn(program, args, {
      env,
      cwd: homedir(),
      detached: true,
      stdio: ['pipe', 'ignore', 'ignore'],
    })
    const end = (): void => {
      fail(TOO_SLOW)
      killGroup(child.pid)
    }
    signal.addEventListener('abort', end, { once: true })
    child.on('error', (cause) => {
      signal.removeEventListener('abort', end)
      fail(`${program} cannot be started, because ${fileTrouble(cause)}`)
    })
    child.on('exit', (code, killedBy) => {
      signal.removeEventListener('abort', end)
      if (code === 0) resolve()
      else fail(`${program} has ended with ${killedBy ?? `exit code ${code}`}`)
    })
    // A command need not read its input.
    child.stdin.on('error', () => undefined).end(`${message.text}\n`)
  })
}

function killGroup(pid: number | undefined): void {
  try {
    if (pid !== undefined) process.kill(-pid, 'SIGKILL')
  } catch {
    // The group has ended by itself.
  }
}
