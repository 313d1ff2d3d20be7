import { type ExecutionId, present } from '../../../base/index.ts'
import { executionIdOf, type FeatureParts, type Host } from '../../../node/index.ts'
import type { OfferRecord } from '../../../task/index.ts'
import { type FileTransfers, filesFeature } from '../../files/index.ts'
import { listLivePaths } from './messages.ts'
import { receiveLiveFiles } from './receiver.ts'
import { LiveSender } from './sender.ts'

export function create(host: Host): FeatureParts {
  const transfers = (): FileTransfers => present(host.use(filesFeature), 'the feature files').transfers
  const senders = new Map<ExecutionId, LiveSender>()
  const start = (record: OfferRecord): void => {
    if (listLivePaths(record.resources).length > 0 && !record.isPreparation)
      senders.set(executionIdOf(stop(record)), new LiveSender(host, transfers(), record))
  }
  const stop = (record: OfferRecord): OfferRecord => {
    senders.get(executionIdOf(record))?.stop()
    senders.delete(executionIdOf(record))
    return record
  }
  return {
    handlers: {},
    onWorkStart: () => receiveLiveFiles(host, transfers()),
    onWorkStop: () => {
      for (const sender of senders.values()) sender.stop()
    },
    wrapTaskFiles: (files) => ({
      bring: async (record, ...rest) => {
        const notices = await files.bring(record, ...rest)
        start(record)
        return notices
      },
      resume: (record, copy) => {
        files.resume?.(record, copy)
        start(record)
      },
      collect: (record, ...rest) => files.collect(stop(record), ...rest),
      leave: (record) => files.leave(stop(record)),
    }),
  }
}
