/**
 * The greeting tells the protocol number and the version of a node to an admitted peer. It is the agent version of libp2p's identify,
 * and must never change, because nodes of every protocol read it (docs/internals/cluster.md).
 */
import type { Identify } from '@libp2p/identify'
import type { Connection } from '@libp2p/interface'
import { FIRST_PROTOCOL_NUMBER, PROTOCOL_NUMBER } from '../base/index.ts'

export interface Greeting {
  readonly protocol: number
  /** A node of the first protocol states none, so it is guessed or absent. */
  readonly version?: string | undefined
}

export type VersionGuesser = (libp2pProtocols: readonly string[]) => string

export const formatGreeting = (version: string): string => `populi/${version} protocol/${PROTOCOL_NUMBER}`

const GREETING = /^populi\/([\w.+-]{1,48}) protocol\/([1-9]\d{0,5})(?: |$)/

export function parseGreeting(text: string): Greeting | undefined {
  if (text === 'populi') return { protocol: FIRST_PROTOCOL_NUMBER }
  const [, version, protocol] = GREETING.exec(text) ?? []
  return protocol === undefined ? undefined : { protocol: Number(protocol), version }
}

/** A private method of `@libp2p/identify`. Unlike `identify`, it does not make gossip and Kad-DHT use the connection. */
interface Asking {
  _identify(
    connection: Connection,
  ): Promise<{ readonly agentVersion?: string; readonly protocols: readonly string[] }>
}

/** Returns `undefined` if the connection ends first, or if the answer is no greeting. */
export async function readGreeting(
  identify: Identify,
  connection: Connection,
  guessVersion?: VersionGuesser,
): Promise<Greeting | undefined> {
  const answer = await (identify as unknown as Asking)._identify(connection).catch(() => undefined)
  if (answer === undefined) return undefined
  const greeting = parseGreeting(answer.agentVersion ?? '')
  return greeting && { ...greeting, version: greeting.version ?? guessVersion?.(answer.protocols) }
}
