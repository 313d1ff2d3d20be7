/** Sets up the rollout feature on a node, and supplies its gates with evidence from the node's other modules. */

import { CodedError } from '../../../base/index.ts'
import { ownInterfaces } from '../../../net/interfaces/index.ts'
import { listSecretFilePaths, loadSecrets } from '../../../node/config/index.ts'
import { buildProblem } from '../../../node/control/index.ts'
import { nodeKeyPath } from '../../../node/identity/index.ts'
import { type FeatureParts, type Host, VERSION } from '../../../node/index.ts'
import { artifactsFeature } from '../../artifacts/index.ts'
import { otelFeature } from '../../otel/index.ts'
import { reactionsFeature } from '../../reactions/index.ts'
import type { ROLLOUT_CALLS } from '../spec.ts'
import type { MachineEvidence } from './gates.ts'
import { listPlaintextUrlWarnings, listReadableSecretWarnings, readDrillResult } from './machine-evidence.ts'
import { Rollout } from './rollout.ts'

/** Events are searched only for tokens of at least this length, because a shorter token could match an ordinary word. */
const SECRET_CHARS_MIN = 12

export function create(host: Host): FeatureParts<typeof ROLLOUT_CALLS> {
  const { tokens, jwtSecret, bootstrapToken } = loadSecrets(process.env)
  const secrets = [...Object.values(tokens), jwtSecret, bootstrapToken].flatMap((secret) => secret ?? [])
  const rollout = new Rollout({
    ...host,
    self: host.identity.nodeId,
    meta: host.stores.meta,
    secrets: secrets.filter(({ length }) => length >= SECRET_CHARS_MIN),
    surroundings: () => surroundingsOf(host, secrets.length > 0),
  })
  host.onStop(() => rollout.stop())
  return {
    handlers: { rollout: (request) => rollout.ask(request) },
    isOutsideCanary: rollout.isOutsideCanary,
    problems: () => (rollout.isUnderWay ? [buildProblem(new CodedError('problem.rollout'))] : []),
  }
}

async function surroundingsOf(
  { dataDir, config, switches, listening, facadeUrls, use }: Host,
  hasTokens: boolean,
): Promise<MachineEvidence> {
  const files = [nodeKeyPath(dataDir), config.facade.tls?.key ?? [], listSecretFilePaths(process.env)]
  const unopened = listening.warnings().filter(({ code }) => code !== 'switch.off' || !switches.isOn('mesh'))
  return {
    version: VERSION,
    drill: await readDrillResult(dataDir),
    gatesOpen: config.gatesOpen,
    exposures: [
      ...listReadableSecretWarnings(files.flat()),
      ...listPlaintextUrlWarnings(hasTokens ? facadeUrls('listening') : [], ownInterfaces()),
    ],
    unopened: unopened.map(({ message }) => message),
    traceProblems: use(otelFeature)?.warnings() ?? [],
    tasksWithArtifacts: (await use(artifactsFeature)?.countTasks()) ?? 0,
    rulesWithoutText: (use(reactionsFeature)?.set.rules ?? [])
      .filter(({ notify }) => notify.length === 0)
      .map(({ name }) => name),
  }
}
