/** `populi run` of a real program that saves its work after SIGINT. */
import { once } from 'node:events'
import { expect, onTestFinished } from 'vitest'
import type { DemoNode } from '../../../bootstrap/testbeds/demo-node.ts'

/** It saves until the file `flag` exists. */
const saver = (flag: string): string => `
  let saving = false
  process.once('SIGINT', () => { saving = true; console.log('saving') })
  setInterval(() => {
    if (saving && require('fs').existsSync(${JSON.stringify(flag)})) { console.log('saved'); process.exit(0) }
  }, 10)
  console.log('ready')`

/** Resolves when the program runs, and `populi run` has got SIGINT. */
export async function interruptedRun(from: DemoNode, options: readonly string[], flag: string, cwd?: string) {
  const child = from.start(['run', ...options, '--', process.execPath, '-e', saver(flag)], cwd)
  onTestFinished(() => void child.kill('SIGKILL'))
  child.stdin.end()
  const printed = { out: '', err: '' }
  for (const [name, stream] of [
    ['out', child.stdout],
    ['err', child.stderr],
  ] as const)
    stream.on('data', (chunk: Buffer) => {
      printed[name] += chunk.toString()
    })
  const ended = once(child, 'close').then(([code, signal]) => code ?? signal)
  await expect.poll(() => printed.out).toBe('ready\n')
  child.kill('SIGINT')
  await expect.poll(() => printed.err).toContain('cancelling task')
  return { child, printed, ended, taskId: /task (\d+)/.exec(printed.err)?.[1] ?? '' }
}
