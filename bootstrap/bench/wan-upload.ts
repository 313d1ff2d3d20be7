/** The row `beside-upload` of `bench wan`: a shell and a training go on while an upload fills the link and its queue. */
import { once } from 'node:events'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { setTimeout as rest } from 'node:timers/promises'
import type { DemoNode } from '../testbeds/demo-node.ts'
import { BenchFailure } from './bench-failure.ts'
import { appendRandom } from './files.ts'
import { median } from './stats.ts'

const TRAINING = 'while [ ! -e "$0" ]; do echo step; sleep 1; done'
const BAD_EVENT = /"(member:(suspect|dead)|lease:(expired|lost)|link:down)"/

/** @param seconds the time that the upload would take at the full rate of the link. */
export async function measureBesideUpload(
  laptop: DemoNode,
  folder: string,
  { upMbit }: { readonly upMbit: number },
  seconds: number,
): Promise<object> {
  const [from, to] = [join(folder, 'upload.bin'), join(folder, 'uploaded.bin')]
  appendRandom(from, Math.ceil((seconds * upMbit * 1e6) / 8))
  const events = laptop.start(['events', '--follow', '--json'])
  const alarms: string[] = []
  createInterface({ input: events.stdout }).on('line', (line) =>
    alarms.push(...(BAD_EVENT.exec(line)?.slice(1, 2) ?? [])),
  )
  // Its lease is short, so it is renewed many times during the upload.
  const training = laptop.cli(['run', '--on', 'desk', '--', 'sh', '-c', TRAINING, to])
  const shell = laptop.start(['run', '--on', 'desk', '--', 'cat'])
  const echoes = createInterface({ input: shell.stdout })[Symbol.asyncIterator]()
  const begin = performance.now()
  let uploadMs = 0
  const upload = laptop.cli(['cp', from, `desk:${to}`]).finally(() => {
    uploadMs = Math.round(performance.now() - begin)
  })
  const type = async (): Promise<number[]> => {
    const times: number[] = []
    do {
      const typedAt = performance.now()
      shell.stdin.write('ls\n')
      if ((await echoes.next()).done) throw new BenchFailure('the shell has ended during the upload')
      times.push(Math.round(performance.now() - typedAt))
      await rest(500)
    } while (uploadMs === 0)
    return times
  }
  try {
    const [times] = await Promise.all([type(), upload, training])
    return { uploadMs, echoP50Ms: median(times), echoMaxMs: Math.max(...times), alarms }
  } finally {
    events.kill()
    shell.stdin.end()
    if (shell.exitCode === null) await once(shell, 'exit')
  }
}
