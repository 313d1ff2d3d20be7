/** Connects the switches and the gates of a rollout with the parts of a real node. */
import type { Facade } from '../../../http/index.ts'
import type { MeshNetwork } from '../../../net/index.ts'
import { ownInterfaces } from '../../../net/interfaces/index.ts'
import type { Artifacts } from '../../artifacts/node/artifacts.ts'
import { loadSecrets, secretFiles } from '../../../node/config/index.ts'
import { nodeKeyPath, rootKeyPath } from '../../../node/identity/index.ts'
import type { Lifecycle } from '../../../node/lifecycle.ts'
import type { Listening } from '../../../node/listening.ts'
import type { MeshNode } from '../../../node/mesh/mesh-node.ts'
import { followMeshSwitch } from '../../../node/networking.ts'
import type { OpenedNode } from '../../../node/open-node.ts'
import type { OtelExport } from '../../otel/node/otel-export.ts'
import type { RuleControl } from '../../reactions/node/rule-control.ts'
import type { Surroundings } from './gates.ts'
import { exposedFiles, exposedUrls, readDrill } from './machine-evidence.ts'
import { Rollout } from './rollout.ts'
import { switchingParts } from '../../../node/policy/switching.ts'
import { VERSION } from '../../../node/version.ts'

/** A shorter token could be an ordinary word of an event. */
const SECRET_CHARS_MIN = 12

interface Parts {
  readonly node: MeshNode
  readonly network: MeshNetwork
  readonly listening: Listening
  readonly facade: Facade
  readonly otel: OtelExport | undefined
  readonly rules: RuleControl
  readonly artifacts: Artifacts
  readonly lifecycle: Lifecycle
}

export function rolloutParts(
  opened: OpenedNode,
  parts: Parts,
): ReturnType<typeof switchingParts> & { readonly rollout: Rollout } {
  const { node, network, listening, lifecycle } = parts
  const switching = switchingParts(opened, node, network, () => followMeshSwitch(network, listening))
  const { tokens, jwtSecret, bootstrapToken } = loadSecrets(process.env)
  const secrets = [...Object.values(tokens), jwtSecret, bootstrapToken].flatMap((secret) => secret ?? [])
  const rollout = new Rollout({
    ...opened,
    ...switching,
    ...{ node, self: opened.identity.nodeId, meta: opened.stores.meta },
    secrets: secrets.filter(({ length }) => length >= SECRET_CHARS_MIN),
    surroundings: () => surroundingsOf(opened, parts, secrets.length > 0),
  })
  lifecycle.onStop(() => rollout.stop())
  return { ...switching, rollout }
}

async function surroundingsOf(
  { dataDir, config, switches }: OpenedNode,
  { facade, listening, otel, rules, artifacts }: Parts,
  hasTokens: boolean,
): Promise<Surroundings> {
  const files = [
    nodeKeyPath(dataDir),
    rootKeyPath(dataDir),
    config.facade.tls?.key ?? [],
    secretFiles(process.env),
  ]
  const unopened = listening.warnings().filter(({ code }) => code !== 'switch.off' || !switches.isOn('mesh'))
  return {
    version: VERSION,
    drill: await readDrill(dataDir),
    gatesOpen: config.gatesOpen,
    exposures: [
      ...exposedFiles(files.flat()),
      ...exposedUrls(hasTokens ? facade.urls() : [], ownInterfaces()),
    ],
    unopened: unopened.map(({ message }) => message),
    traceTroubles: otel?.warnings() ?? [],
    tasksWithArtifacts: await artifacts.countTasks(),
    rulesWithoutText: rules.reactions.set.rules
      .filter(({ notify }) => notify.length === 0)
      .map(({ name }) => name),
  }
}
