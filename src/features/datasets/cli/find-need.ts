import { formatFirstFew } from '../../../base/index.ts'
import { type CliFeature, TransferProgressLine } from '../../../cli/index.ts'
import { DATASET_CALLS } from '../spec.ts'

const POLL_EVERY_MS = 500
/** A worker that is going to fetch a data set begins within so many polls. */
const IDLE_POLLS_MAX = 8

/** On a terminal, it waits while a worker is fetching a data set from this machine. */
export const findNeed: NonNullable<CliFeature['findNeed']> = async (
  cli,
  { taskId: task, folder, submitter },
) => {
  if (folder === undefined) return undefined
  const line = new TransferProgressLine(cli.io)
  for (let idlePolls = 0; ; idlePolls++) {
    const { names, isFetching } = await cli.clientOf(DATASET_CALLS).awaitedDatasets({ task })
    const text = `${submitter} keeps this task; this machine has to stay on until its workers have the data set ${formatFirstFew(names)}`
    if (isFetching) idlePolls = 0
    if (names.length === 0 || !cli.io.stderr.isTerminal || idlePolls >= IDLE_POLLS_MAX) {
      await line.clear()
      return names.length === 0 ? undefined : text
    }
    await line.replace(text)
    await cli.io.pause(POLL_EVERY_MS)
  }
}
