/** Reads the `[[notify]]` tables. Error messages never include a URL, topic or token. */
import { homedir } from 'node:os'
import { dirname, resolve } from 'node:path'
import { CodedError, describeFileError, LIMITS } from '../../../base/index.ts'
import { choiceKind, Refused, textKind, type ValueKind } from '../../../base/values/index.ts'
import type { TomlFile } from '../../../node/config/index.ts'
import { readTextFile } from '../../../node/text-files/index.ts'
import type { NotificationChannel } from './rule.ts'
import { ENTRY_COMMAND_KIND, RULE_OR_CHANNEL_NAME_KIND, TomlTableReader } from './toml-table-reader.ts'

const KEYS = {
  ntfy: ['url', 'urlFile', 'topic', 'topicFile', 'tokenFile'],
  webhook: ['url', 'urlFile', 'tokenFile'],
  command: ['command'],
  desktop: [],
} as const satisfies Record<NotificationChannel['type'], readonly string[]>

const secretKind = (accepts: string, isValid: (text: string) => boolean): ValueKind<string> => ({
  accepts,
  isConfidential: true,
  read: (given) => (typeof given === 'string' && isValid(given.trim()) ? given.trim() : new Refused()),
})

const ADDRESS = secretKind(
  'an address that begins with https:// or http://',
  (text) => /^https?:\/\/\S+$/i.test(text) && URL.canParse(text),
)
const TOPIC = secretKind('a topic of up to 64 letters, digits, - and _', (text) => /^[\w-]{1,64}$/.test(text))
const TOKEN = secretKind('one token, without spaces and quotes', (text) => /^[!#-&(-~]+$/.test(text))

/** @throws CodedError `reaction.invalid` */
export function readChannels(file: TomlFile): readonly NotificationChannel[] {
  const channels: NotificationChannel[] = []
  for (const entry of TomlTableReader.allOf(file, 'notify')) {
    const channel = channelOf(entry, dirname(file.path))
    if (channels.some(({ name }) => name.toLowerCase() === channel.name.toLowerCase()))
      throw entry.invalid('name', `two channels have the name ${channel.name}`)
    channels.push(channel)
  }
  return channels
}

function channelOf(entry: TomlTableReader, folder: string): NotificationChannel {
  const type = entry.required('type', choiceKind(Object.keys(KEYS) as NotificationChannel['type'][]))
  entry.allow(['name', 'type', ...KEYS[type]])
  const name = entry.optional('name', RULE_OR_CHANNEL_NAME_KIND) ?? type
  if (type === 'desktop') return { name, type }
  if (type === 'command') return { name, type, command: entry.required('command', ENTRY_COMMAND_KIND) }
  const url = new URL(fromFile(entry, 'url', ADDRESS, folder) ?? entry.required('url', ADDRESS))
  const token = fromFile(entry, 'token', TOKEN, folder)
  if (type === 'webhook') return { name, type, url: url.href, token }
  const named = fromFile(entry, 'topic', TOPIC, folder) ?? entry.optional('topic', TOPIC)
  if (named !== undefined) return { name, type, url: url.href, token, topic: named }
  // The ntfy apps show the URL with the topic as its last segment, so that form is accepted.
  const [, server = '', topic] = /^(.*\/)([\w-]{1,64})\/?$/.exec(url.pathname) ?? []
  url.pathname = server
  return { name, type, url: url.href, token, topic: topic ?? entry.required('topic', TOPIC) }
}

/** Reads the value of `key` from the file named by `<key>File`, such as `tokenFile`. */
function fromFile(
  entry: TomlTableReader,
  key: string,
  kind: ValueKind<string>,
  folder: string,
): string | undefined {
  const fileKey = `${key}File`
  const named = entry.optional(fileKey, textKind('the path of a file'))
  if (named === undefined) return undefined
  if (entry.has(key)) throw entry.invalid(fileKey, `expected either ${key} or ${fileKey}, but both are there`)
  const path = resolve(folder, named.replace(/^~(?=\/)/, homedir))
  let value: string | Refused
  try {
    value = kind.read(readTextFile(path, LIMITS.writtenFileBytesMax))
  } catch (cause) {
    throw entry.invalid(
      fileKey,
      cause instanceof CodedError ? cause.message : `cannot read ${path}: ${describeFileError(cause)}`,
    )
  }
  if (value instanceof Refused) throw entry.invalid(fileKey, `${path} must contain only ${kind.accepts}`)
  return value
}
