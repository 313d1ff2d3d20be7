/** Copies a model from the ollama of one machine to that of another (ADR 0095). */

import { present } from '../../../../base/index.ts'
import { CancellableScheduler, type Host } from '../../../../node/index.ts'
import { filesFeature } from '../../../files/index.ts'
import type { PullHandler } from '../../http/pull.ts'
import { MODELS_CALLS } from '../../spec.ts'
import type { ModelsContext } from '../context.ts'
import type { CopyContext } from './context.ts'
import { CopyCommand } from './copy-command.ts'
import { createOllamaPullHandler } from './pull-to-node.ts'
import { ModelCopyReceiver } from './received-models.ts'
import { ModelCopySender } from './sent-models.ts'

interface ModelCopies {
  readonly copyModel: CopyCommand['run']
  readonly modelCopies: CopyCommand['listOrCancel']
  readonly pull: PullHandler
  readonly stop: () => void
}

export function createModelCopyService(
  host: Host,
  shared: ModelsContext,
  own: Pick<CopyContext, 'readConfig' | 'isSharing' | 'onReceived'>,
): ModelCopies {
  const { registry, config, control } = host
  const scheduler = new CancellableScheduler(host.scheduler)
  const context: CopyContext = {
    ...shared,
    ...own,
    scheduler,
    remote: config.remote,
    files: () => present(host.use(filesFeature), 'the feature files').transfers,
    names: () => registry.names(),
    peerOf: (name) => registry.peerOf(name),
  }
  const ends = [new ModelCopySender(context), new ModelCopyReceiver(context)]
  const command = new CopyCommand(context)
  return {
    copyModel: (...asked) => command.run(...asked),
    modelCopies: (request) => command.listOrCancel(request),
    pull: createOllamaPullHandler(context, control.as('model proxy', MODELS_CALLS).copyModel),
    stop: () => {
      for (const end of ends) end.stop()
      scheduler.end()
    },
  }
}
