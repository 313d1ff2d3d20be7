/** Adapts the hint of an error to the current data directory, so that the suggested command works as printed. */
import { CodedError, quoteForShell } from '../base/index.ts'
import type { Cli } from './command.ts'
import { isMembershipEndedError } from './setup/membership.ts'

/** Matches the error codes whose hints suggest commands for the local node. Other hints may be meant for another machine. */
const ABOUT_THIS_NODE =
  /^(store\.|node\.(not_running|stopping|named)$|control\.older_node$|task\.(groups_off|array_goes_on)$|enrol\.(no_address|expelled)$)/

const COMMAND = /`populi\s((?:up|down|leave|init|join|status|store|service)\b[^`]*)`/g

/** Tailors an error's message and hint to the local node. The error code and exit code stay, because scripts rely on them. */
export async function adaptErrorToDataDir(cli: Cli, error: CodedError): Promise<CodedError> {
  const { code, details } = error
  if (!ABOUT_THIS_NODE.test(code)) return error
  const found =
    code === 'node.not_running'
      ? await cli.deps.readMembership(cli.dataDir).catch((thrown: unknown) => thrown)
      : undefined
  if (isMembershipEndedError(found)) return CodedError.fromShape({ ...found.toShape(), code }, details)
  // With a profile, leave the hint unchanged: `reportError` adds a separate line about `--profile`.
  if (cli.profile !== undefined || cli.meshWords.length === 0) return error
  const hint = error.hint.replace(COMMAND, (whole, words: string) =>
    /--(data-dir|profile)/.test(words) ? whole : `\`populi ${words} ${quoteForShell(cli.meshWords)}\``,
  )
  return CodedError.fromShape({ code, message: error.message, hint }, details)
}
