/** Makes one attempt to deliver a message. Its text travels as JSON, on standard input or as one argument, and never through a shell. */

import { spawn } from 'node:child_process'
import type { IncomingMessage } from 'node:http'
import { homedir } from 'node:os'
import { z } from 'zod'
import {
  CodedError,
  describeFileError,
  isNodeSecretVariable,
  LIMITS,
  unreachable,
} from '../../../base/index.ts'
import { formatDuration } from '../../../base/values/index.ts'
import { isSessionVariable } from '../../../exec/index.ts'
import { absent } from '../../../node/control/index.ts'
import { requestExternalUrl, toJson } from '../../../node/index.ts'
import { isMacos, isOutsideMacDesktop } from '../../../os/index.ts'
import type { Argv, NotificationChannel } from './rule.ts'
import { ruleEventSchema } from './rule-event.ts'

const TITLE = 'Populi'
/** HTTP statuses that reject a message permanently. */
const FINAL_STATUSES = [400, 413, 422]
const TOO_SLOW = `it has not finished within ${formatDuration(LIMITS.noticeSendMsMax)}`

export const messageSchema = z.object({
  /** The message id. It stays the same across retries, so that a receiver can drop duplicates. */
  id: z.string(),
  text: z.string(),
  /** `rule` and `event` are absent in a test message. */
  rule: absent(z.string()),
  event: absent(ruleEventSchema),
})
export type NotificationMessage = z.infer<typeof messageSchema>

/** @throws CodedError `notify.failed`; `notify.refused` when another attempt is useless. Neither contains a secret. */
export async function deliverMessage(
  channel: NotificationChannel,
  message: NotificationMessage,
  stopping: AbortSignal,
): Promise<void> {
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

function send(
  channel: NotificationChannel,
  message: NotificationMessage,
  signal: AbortSignal,
): Promise<void> {
  const { text } = message
  switch (channel.type) {
    case 'webhook':
      // Slack reads `text`, Gotify `message` and Discord `content`. `allowed_mentions` stops a task name from pinging Discord users.
      return post(
        channel,
        { ...message, title: TITLE, message: text, content: text, allowed_mentions: { parse: [] } },
        signal,
      )
    case 'ntfy':
      return post(channel, { topic: channel.topic, title: TITLE, message: text }, signal)
    case 'command':
      return execute(channel, channel.command, message, signal)
    case 'desktop':
      return showOnDesktop(channel, message, signal)
    default:
      return unreachable(channel)
  }
}

/** Shows a desktop notification. Fails outside a macOS desktop session, where `osascript` can succeed without showing anything. */
async function showOnDesktop(
  channel: NotificationChannel,
  message: NotificationMessage,
  signal: AbortSignal,
): Promise<void> {
  const shown = execute(channel, desktopCommand(message.text), message, signal)
  if (!isOutsideMacDesktop()) return shown
  await shown.catch(() => undefined)
  throw new CodedError('notify.refused', { channel: channel.name, why: NO_DESKTOP_WARNING })
}

export const NO_DESKTOP_WARNING =
  'the node runs outside the desktop session of this Mac, so macOS may show none of its notifications; use a channel of the type ntfy, webhook or command'

/** The message is passed as an argument, so it is never interpreted as AppleScript. */
const APPLE_SCRIPT = ['on run argv', `display notification (item 1 of argv) with title "${TITLE}"`, 'end run']

function desktopCommand(text: string): readonly [string, ...string[]] {
  if (isMacos()) return ['osascript', ...APPLE_SCRIPT.flatMap((line) => ['-e', line]), '--', text]
  // The text is passed as the summary, because desktops interpret markup in a notification's body.
  return ['notify-send', `--app-name=${TITLE}`, '--', text]
}

/** The environment variables that describe the event to a command. */
export function buildEventEnv({ text, rule, event }: NotificationMessage): Readonly<Record<string, string>> {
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
  to: Extract<NotificationChannel, { url: string }>,
  body: object,
  signal: AbortSignal,
): Promise<void> {
  const { name: channel, url, token } = to
  const headers = {
    'content-type': 'application/json',
    'user-agent': 'populi',
    ...(token !== undefined && { authorization: `Bearer ${token}` }),
  }
  // `fetch` is avoided because its first call loads megabytes of code, which would delay the first message.
  const answer = await new Promise<IncomingMessage>((resolve, reject) => {
    requestExternalUrl(new URL(url), { method: 'POST', headers, signal }, resolve)
      .on('error', reject)
      .end(toJson(body))
  }).catch((thrown: unknown) => {
    throw new CodedError('notify.failed', {
      channel,
      why: signal.aborted ? TOO_SLOW : networkProblem(thrown),
    })
  })
  const { statusCode: status = 0 } = answer
  if (status >= 200 && status < 300) return void answer.destroy()
  const explanation = withoutSecrets(await beginningOf(answer), to)
  const why = `its server has answered with HTTP status ${status}${explanation === '' ? '' : `: ${explanation}`}`
  throw new CodedError(FINAL_STATUSES.includes(status) ? 'notify.refused' : 'notify.failed', { channel, why })
}

/** Reads the start of an error response: more than is shown, so that no secret is cut in half before redaction. HTML pages are dropped. */
async function beginningOf(answer: IncomingMessage): Promise<string> {
  let text = ''
  try {
    for await (const piece of answer.setEncoding('utf8')) {
      text += piece
      if (text.length > 20 * LIMITS.noticeRefusalCharsMax) break
    }
  } catch {
    // Without the body, the HTTP status still explains the failure.
  }
  return /^\s*</.test(text) ? '' : text
}

/** Redacts secrets from a response. A server may echo any part of the URL, and Discord's secret is in the path. */
function withoutSecrets(text: string, to: Extract<NotificationChannel, { url: string }>): string {
  const { username, password, pathname, searchParams } = new URL(to.url)
  const login = [username, password].map((part) =>
    process.getBuiltinModule('node:querystring').unescape(part),
  )
  const parts = [...pathname.split('/'), ...searchParams.values()].filter(
    (part) => !/^(.{0,3}|webhooks?|message)$/.test(part),
  )
  const secrets = [
    to.token,
    'topic' in to ? to.topic : undefined,
    username,
    password,
    ...login,
    username && Buffer.from(login.join(':')).toString('base64'),
    ...parts,
  ]
  return secrets
    .flatMap((secret) => (secret ? [secret, encodeURIComponent(secret)] : []))
    .sort((one, other) => other.length - one.length)
    .reduce((rest, secret) => rest.replaceAll(secret, '…'), text)
    .replace(/[\s\p{Cc}]+/gu, ' ')
    .trim()
    .slice(0, LIMITS.noticeRefusalCharsMax)
    .toWellFormed()
}

/** Describes a network error by its code alone, because the error message may contain the secret URL. */
function networkProblem(thrown: unknown): string {
  const code = thrown instanceof Error && 'code' in thrown ? String(thrown.code) : undefined
  if (code !== undefined && /CERT|LEAF_SIGNATURE/.test(code))
    return `this machine does not trust the certificate of its server (${code})`
  return `its server cannot be reached${code === undefined ? '' : ` (${code})`}`
}

function execute(
  { name: channel }: NotificationChannel,
  [program, ...args]: Argv,
  message: NotificationMessage,
  signal: AbortSignal,
): Promise<void> {
  const inherited = Object.entries(process.env).filter(
    ([name]) => !isNodeSecretVariable(name) && !isSessionVariable(name),
  )
  const env = { ...Object.fromEntries(inherited), PWD: homedir(), ...buildEventEnv(message) }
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
      fail(`${program} cannot be started, because ${describeFileError(cause)}`)
    })
    child.on('exit', (code, killedBy) => {
      signal.removeEventListener('abort', end)
      if (code === 0) resolve()
      else fail(`${program} has ended with ${killedBy ?? `exit code ${code}`}`)
    })
    // Ignore write errors, because the command may exit without reading its standard input.
    child.stdin.on('error', () => undefined).end(`${message.text}\n`)
  })
}

function killGroup(pid: number | undefined): void {
  try {
    if (pid !== undefined) process.kill(-pid, 'SIGKILL')
  } catch {
    // The process group has already exited.
  }
}
