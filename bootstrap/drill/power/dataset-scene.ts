/** Cuts while desk copies or updates a data set of the laptop. The tasks are typed on nas, so that the source can be off. */
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import type { TaskId } from '../../../src/base/index.ts'
import type { Cut } from './cut.ts'
import { drawInputs, drawText, UserFolder } from './user-folder.ts'

/** Appends one line, which has the checksums of all files that the command finds. */
const READ_ALL = 'cd "$0"; echo $(find . -type f | LC_ALL=C sort | xargs -r sha256sum) >> "$1"'

export async function cutDataset(cut: Cut): Promise<void> {
  const { random, plan } = cut
  const { laptop, nas, desk } = cut.machines
  const source = new UserFolder(cut.userPath(laptop, 'data'))
  const log = join(cut.outside, 'reads')
  writeFileSync(log, '')
  const states = new Map<string, 'old' | 'new'>()
  /** The state that each command has found so far. */
  const listReads = () =>
    readFileSync(log, 'utf8')
      .split('\n')
      .slice(0, -1)
      .map((line) => states.get(line) ?? assert.fail(`a command got a partial data set, see ${log}`))
  const submit = async (): Promise<TaskId> => {
    const options = ['--on', 'desk', '--keeper', 'here', '--dataset', `laptop:${source.path}`]
    const command = ['sh', '-ec', READ_ALL, basename(source.path), log]
    return (await nas.cli(['submit', '--no-project', ...options, '--', ...command])).trim() as TaskId
  }
  const read = async () => nas.cli(['wait', await submit()])

  await laptop.cli(['lend', 'on'])
  source.save(drawInputs(random, plan))
  if (plan.isRepeat) {
    states.set(listChecksums(source), 'old')
    await read()
    const edits = [...drawInputs(random, plan)].filter(
      ([name]) => name === 'in/large' || random.float() < 0.5,
    )
    source.save([...edits, ['added/notes', drawText(random, 100)]])
  }
  states.set(listChecksums(source), 'new')
  const { isAcknowledged, succeeds } = await cut.interrupt(60 + 3 * plan.smallFiles, read)
  cut.moment += plan.isRepeat ? ' of an update' : ' of a first copy'

  if (isAcknowledged || random.float() < 0.7) {
    laptop.signalAll('SIGSTOP')
    await Promise.all([nas.switchOn(), desk.switchOn()])
    const id = await submit()
    let waits = false
    await cut.until('a task ends or waits while the source is off', async () => {
      const { reason, endedUnixMs } = await nas.control.task(id)
      waits = reason === 'dataset_away'
      return waits || endedUnixMs !== undefined
    })
    const last = listReads().at(-1)
    cut.moment += `; without the source, a task ${waits ? 'waits' : `gets the ${last} state`}`
    await cut.switchAllOn()
    cut.step = 'that task completes'
    await nas.cli(['wait', id])
  }
  await cut.switchAllOn()
  cut.step = 'the interrupted task ends'
  await succeeds
  cut.step = 'the next task'
  await read()
  assert(listReads().at(-1) === 'new', 'a command got the old state while the source was on')
  source.expectOldOrNew('at the source')
  await laptop.cli(['lend', 'off'])
}

/** What `READ_ALL` writes for a complete copy. */
function listChecksums({ files }: UserFolder): string {
  return [...files]
    .sort(([one], [other]) => (one < other ? -1 : 1))
    .map(([name, content]) => `${createHash('sha256').update(content).digest('hex')} ./${name}`)
    .join(' ')
}
