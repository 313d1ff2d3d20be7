/** Permission checks for `populi up` and `populi lend on`. They warn while the user is at the terminal, long before a task would fail. */
import { CodedError } from '../../../base/index.ts'
import type { Cli } from '../../../cli/index.ts'
import { joinWithAnd, printable } from '../../../cli/render/index.ts'
import { isMacos } from '../../../os/index.ts'
import { sleepRuleAdvice } from '../polkit-rules.ts'
import { DOCTOR_CALLS, type MachineDiagnostics } from '../spec.ts'

/** Returns warnings about missing permissions. Errors of the checks are ignored, so that they do not fail the calling command. */
export async function listPermissionWarnings(cli: Cli, lends: boolean): Promise<readonly string[]> {
  try {
    const ask = async (describe: typeof mountNotices): Promise<readonly string[]> => {
      const { nodeId: node } = await cli.client.status()
      return describe(node, (await cli.clientOf(DOCTOR_CALLS).doctor({ node })).machine)
    }
    if (isMacos()) return await ask(deniedFolderNotices)
    if (!lends) return []
    const ofMount = await ask(mountNotices).catch(() => [])
    return [...(await sleepLockNotices(cli)), ...ofMount, ...(await gpuYieldNotices(cli))]
  } catch (thrown) {
    if (thrown instanceof CodedError) return []
    throw thrown
  }
}

async function sleepLockNotices({ dataDir, features }: Cli): Promise<readonly string[]> {
  const { loadOfflineConfig } = await import('../../../node/config/index.ts')
  if (!loadOfflineConfig(dataDir, features).keepsAwake) return []
  const missing = await (await import('../node/sleep-lock.ts')).findMissingPolkitRule(dataDir)
  return missing === undefined ? [] : [`Warning: ${sleepRuleAdvice(missing.user, dataDir)}`]
}

async function gpuYieldNotices({ dataDir, features, client }: Cli): Promise<readonly string[]> {
  const { loadOfflineConfig } = await import('../../../node/config/index.ts')
  const { gpuYieldAfterMs, deviceClass } = loadOfflineConfig(dataDir, features)
  if (gpuYieldAfterMs !== undefined || deviceClass === 'server') return []
  const nodes = await client.gpus().catch(() => [])
  if (!nodes.some(({ self, gpus }) => self && gpus.length > 0)) return []
  return [
    'By default, a running task keeps its GPU when you start a game. To make it save and leave, set `gpu.yieldAfterMs = "10s"` in populi.toml, and restart the node.',
  ]
}

/** Warns about folders that macOS hides from the node. This is not reported as a problem, because the user may deny access on purpose. */
export function deniedFolderNotices(node: string, { deniedFolders }: MachineDiagnostics): readonly string[] {
  if (deniedFolders === undefined) return []
  const { names, program } = deniedFolders
  return [
    printable(
      `Warning: macOS keeps the node of ${node} out of ${joinWithAnd(names)}, so --files and \`populi cp\` fail there. Use a folder such as ~/code, or add ${program} under System Settings > Privacy & Security > Full Disk Access, and run \`populi service restart\`.`,
    ),
  ]
}

/** Most tasks need no mount, so this is no problem either. */
export function mountNotices(node: string, { noMount }: MachineDiagnostics): readonly string[] {
  if (noMount === undefined) return []
  return [
    printable(
      `Warning: ${node} cannot give a folder its own path, which MLflow, \`--same-path\` and a \`~/data\` in a script or config need: ${noMount}.`,
    ),
  ]
}
