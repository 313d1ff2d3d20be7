/** `npm run drill -- absence`. It runs on plain loopback, because the laptop cuts its own connections. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { CliFailure } from '../../testbeds/demo-node.ts'
import { wholeNumber } from '../cell-options.ts'
import { DrillFailure } from '../drill-failure.ts'
import { USAGE } from '../usage.ts'
import { Household } from './household.ts'
import { violationsOf } from './traces.ts'

/** @returns the exit code. */
export async function drillAbsence(argv: readonly string[], say: (text: string) => void): Promise<number> {
  const minutes = wholeNumber('minutes', parse(argv).minutes)
  const folder = await mkdtemp(join(tmpdir(), 'populi-drill-'))
  const household = new Household(folder, say)
  let violations: readonly string[]
  try {
    violations = violationsOf(await household.play(minutes))
  } catch (thrown) {
    if (!(thrown instanceof DrillFailure || thrown instanceof CliFailure)) throw thrown
    violations = [thrown.message]
  } finally {
    await household.end()
  }
  for (const text of violations) say(`FAIL ${text}`)
  if (violations.length > 0) {
    say(`the logs of the nodes are in ${folder}`)
    return 1
  }
  say('ok   the lines that the commands have written agree with the verdict')
  await rm(folder, { recursive: true, force: true, maxRetries: 5 })
  return 0
}

function parse(argv: readonly string[]): { readonly minutes: string } {
  try {
    return parseArgs({ args: [...argv], options: { minutes: { type: 'string', default: '2' } } }).values
  } catch (cause) {
    throw new DrillFailure(`${cause instanceof Error ? cause.message : String(cause)}\n\n${USAGE}`)
  }
}
