import { measureOverlay } from './measure-overlay.ts'
import { OVERLAY_CELLS } from './overlay-cells.ts'
import { OverlayNetwork } from './overlay-network.ts'
import { OverlayWorld } from './overlay-world.ts'

/**
 * Plays all cells one after the other in one mesh. @returns whether all ended well; the first one that did not ends the drill, because the next
 * would begin with a broken mesh.
 */
export async function drillOverlay(folder: string, say: (text: string) => void): Promise<boolean> {
  const world = await OverlayWorld.make(await OverlayNetwork.make(folder), folder, ['nas', 'box'])
  try {
    for (const { name, play } of OVERLAY_CELLS) {
      const startedAt = performance.now()
      try {
        await play(world)
      } catch (failure) {
        say(`FAIL ${name}: ${failure instanceof Error ? failure.message : failure}`)
        return false
      }
      say(`ok   ${name}: ${Math.round(performance.now() - startedAt)} ms`)
    }
    return true
  } finally {
    await world.end()
  }
}

/** Prints results instead of playing the cells. */
export async function measure(folder: string, rounds: number, say: (text: string) => void): Promise<boolean> {
  const world = await OverlayWorld.make(await OverlayNetwork.make(folder), folder, ['nas', 'attic', 'box'])
  try {
    await measureOverlay(world, rounds, say)
    return true
  } finally {
    await world.end()
  }
}
