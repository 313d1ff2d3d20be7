/** Connects the model proxy and the model servers with the parts of the node that they use. */

import { CodedError, type PeerId } from '../../../base/index.ts'
import type { NodeRecord } from '../../../membership/index.ts'
import { readFeatureSettings } from '../../../node/config/index.ts'
import { buildWarning } from '../../../node/control/index.ts'
import { buildPeerContext, type FeatureParts, type Host } from '../../../node/index.ts'
import { wakeFeature } from '../../wake/index.ts'
import { MODELS_SETTINGS, type ModelsConfig, modelsConfig } from '../settings.ts'
import type { MODELS_CALLS } from '../spec.ts'
import type { ModelsContext } from './context.ts'
import { createModelCopyService } from './copy/index.ts'
import { waitForFirstContacts } from './first-contacts.ts'
import { CLEAR_GPUS } from './messages.ts'
import { Models } from './models.ts'
import { createStartContext } from './started/context.ts'

const DRIVER_TIMEOUT_MS = 1000
const CLEAR_TIMEOUT_MS = 1000

/** Reads the model settings. @throws CodedError `models.start_impossible` if they start a server on a node that runs no commands. */
function possibleConfig(config: Host['config']): ModelsConfig {
  const models = modelsConfig(readFeatureSettings(config, MODELS_SETTINGS))
  const [first] = models.start
  if (config.runsNoCommands && first !== undefined)
    throw new CodedError('models.start_impossible', { name: first.name })
  return models
}

export function create(host: Host): FeatureParts<typeof MODELS_CALLS, Models> {
  const { dataDir, config, node, gpus, devices, guardian } = host
  const { rpc, rights, membership, queue } = node
  const recordOf = (peer: PeerId): NodeRecord | undefined =>
    (host.hooks.one('sleepers')?.of(peer) ?? membership.member(peer))?.record
  let readyAt = host.scheduler.now()
  const disconnectedAt = new Map<PeerId, number>()
  host.network.onPeer(({ type, peer }) => {
    if (type === 'disconnected' && recordOf(peer) !== undefined)
      disconnectedAt.set(peer, host.scheduler.now())
  })
  const context: ModelsContext = {
    ...buildPeerContext(host),
    config,
    rights,
    gpus,
    self: host.identity.nodeId,
    logger: host.logger.child({ room: 'models' }),
    ownerOf: (pid) => guardian.ownerOfProcess(pid),
    pollGpus: () => devices.renew(DRIVER_TIMEOUT_MS),
    nodes: () => queue.members(),
    contacted: () => waitForFirstContacts(context, readyAt),
    versionAt: (peer) => recordOf(peer)?.models_version ?? undefined,
    disconnectedAt: (peer) => disconnectedAt.get(peer),
    isWakeable: (peer) => Array.isArray(recordOf(peer)?.wake_cards),
    wake: (peer) => host.hooks.one('sleepers')?.want(peer),
    meta: host.stores.meta,
    starts: createStartContext(host),
    refreshRecord: () => membership.refreshRecord(),
    awakeDuring: (request) => host.awake.during(host.use(wakeFeature)?.during(request) ?? request),
  }
  const atStart = possibleConfig(config)
  const readConfig = (): ModelsConfig => possibleConfig(host.readConfig())
  const copies = createModelCopyService(host, context, {
    readConfig,
    isSharing: () => models.isSharing,
    onReceived: () => models.scan(),
  })
  const models: Models = new Models(context, {
    dataDir,
    readConfig,
    sharesAtStart: atStart.share,
    pull: copies.pull,
  })
  return {
    handlers: {
      models: (request) => models.control(request),
      copyModel: copies.copyModel,
      modelCopies: copies.modelCopies,
    },
    onWorkStop: copies.stop,
    service: models,
    ready: () => {
      host.onStop(() => models.stop())
      readyAt = host.scheduler.now()
      return models.follow(atStart)
    },
    recordFields: () => ({ models_version: models.version }),
    problems: () => models.warnings.map(buildWarning),
    urls: () => models.urls,
    // A lost request is harmless: it is repeated for as long as the node should keep its models off the GPU.
    onGpusWanted: (peer, uuids) =>
      void rpc.request(peer, CLEAR_GPUS, { uuids }, CLEAR_TIMEOUT_MS).catch(() => undefined),
  }
}
