/** A file is written through `src/os/durable.ts`, or its writer is listed here with the reason why a power cut does no harm. */
import { expect, test } from 'vitest'
import { repositoryFiles, sample, type TextFile } from './repository.ts'

const UNSYNCED: Readonly<Record<string, string>> = {
  'src/cli/code-cache.ts': 'the cache has a checksum',
  'src/cli/detached-node.ts': 'only people read the log',
  'src/cli/main.ts': 'it writes to standard output',
  'src/cli/own-command.ts': 'each start writes the script again',
  'src/cli/service/outside-task.ts': 'only people read the log',
  'src/exec/command-group.ts': 'it writes to the kernel',
  'src/exec/containers/container-execution.ts': 'the engine reads the variables at once',
  'src/exec/containers/task-started-containers.ts': 'a script that differs is written again',
  'src/exec/delegation.ts': 'it writes to the kernel',
  'src/exec/journal.ts': 'the processes that it names end with the power',
  'src/features/doctor/cli/self-test/index.ts': 'the input of a test, in a temporary folder',
  'src/features/datasets/node/store.ts': 'a version counts only after a check of its files',
  'src/features/environments/node/build/builder.ts': 'uv reads its settings at once',
  'src/features/environments/node/build/installer.ts': 'the installer reads the list at once',
  'src/features/environments/node/download-main.ts': 'the store syncs the entry',
  'src/features/environments/node/layer.ts': 'each attempt writes its layer again',
  'src/features/environments/node/store.ts': 'a record counts only in its boot until `sync` has run',
  'src/features/environments/node/task-environment.ts': 'each attempt writes its layer again',
  'src/features/files/node/same-path/builds.ts': 'a build folder is a cache',
  'src/features/files/node/same-path/mounts.ts': 'each attempt writes its files again',
  'src/features/files/node/same-path/outside-files.ts': 'the collection that follows syncs the results',
  'src/features/files/node/same-path/path-watch.ts': 'each attempt writes its files again',
  'src/features/migrations/node/files/store.ts': 'the barrier of the store syncs the content',
  'src/features/overview/cli/recap.ts': 'without its list, status describes a failure again',
  'src/node/control/control-socket.ts': 'each start makes the link again',
  'src/node/data-dir/folder-access.ts': 'the probe is deleted at once',
}

/** `os` writes to the kernel, and `files` syncs whole batches in another place than it writes them. */
const CHECKED = /^src\/(?!os\/|features\/files\/(?!node\/(same-path|live)\/))/
const WRITES =
  /\b(writeFile|appendFile|copyFile|cp|rename|createWriteStream)(Sync)?\(|\bopen(Sync)?\(.*, '[wa]x?\+?'/
const SYNCS = /\bsync(Path|PathSync|Tree)\b/

const findUnsyncedWriters = (files: readonly TextFile[]): readonly string[] =>
  files
    .filter(({ path, text }) => CHECKED.test(path) && WRITES.test(text) && !SYNCS.test(text))
    .map(({ path }) => path)

test('a source file that writes files also syncs, or has a reason not to', () => {
  expect(findUnsyncedWriters(repositoryFiles())).toEqual(Object.keys(UNSYNCED).sort())
})

test('the rule finds a writer without a sync', () => {
  const files = sample({ 'src/a.ts': 'writeFileSync(a, b)', 'src/b.ts': 'rename(a, b); syncPath(c)' })
  expect(findUnsyncedWriters(files)).toEqual(['src/a.ts'])
})
