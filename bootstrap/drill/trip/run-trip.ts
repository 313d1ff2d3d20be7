import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DrillFailure } from '../drill-failure.ts'
import { isInside, prepareWorld, runInside } from '../isolation.ts'
import { USAGE } from '../usage.ts'
import { STORY, TAILSCALE_STORY } from './story.ts'
import { playedTailnet, realTailnet } from './tailnet.ts'
import { makeWorld } from './world.ts'

/** Plays the chapters until one fails, and ends the process, whose machines would keep it alive. */
export async function drillTrip(argv: readonly string[], say: (text: string) => void): Promise<number> {
  if (argv.some((word) => word !== '--tailscale')) throw new DrillFailure(USAGE)
  if (!isInside()) return runInside()
  process.exit(
    await play(argv.length > 0, say).catch((failure: unknown) => {
      if (!(failure instanceof DrillFailure)) throw failure
      say(`drill: ${failure.message}`)
      return 2
    }),
  )
}

async function play(isReal: boolean, say: (text: string) => void): Promise<number> {
  await prepareWorld()
  const world = await makeWorld(await mkdtemp(join(tmpdir(), 'populi-drill-')))
  const tailnet = await (isReal ? realTailnet : playedTailnet)(world)
  for (const { name, play } of [...STORY, ...(isReal ? TAILSCALE_STORY : [])]) {
    let startedAt = performance.now()
    const restart = (): void => {
      startedAt = performance.now()
    }
    try {
      await play(world, tailnet, { restart })
    } catch (failure) {
      say(`FAIL ${name}: ${failure instanceof Error ? failure.message : failure}`)
      say(`the home folders of the machines are in ${world.folder}`)
      return 1
    }
    say(`ok   ${name}: ${Math.round(performance.now() - startedAt)} ms`)
  }
  await rm(world.folder, { recursive: true, force: true, maxRetries: 3 }).catch(() => undefined)
  return 0
}
