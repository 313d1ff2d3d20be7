/**
 * SWIM incarnation numbers. A member raises its own number to refute a report that it is suspect or dead. The number is generation × 2^20
 * + refutations, so only the generation has to be stored on disk.
 */
import { asIncarnation, type Incarnation } from '../base/index.ts'

const REFUTATIONS_PER_GENERATION = 2 ** 20
/** Keeps incarnations within the range of safe integers. */
const GENERATIONS_MAX = 2 ** 32

/** The lowest incarnation number of a generation. @param generation the counter stored on disk: at least 1, possibly as large as Unix seconds. */
export const firstIncarnation = (generation: number): Incarnation =>
  asIncarnation(generation * REFUTATIONS_PER_GENERATION)

/** The generation that an incarnation number belongs to; 0 for a member that has never been seen. */
export const generationOf = (value: Incarnation): number => Math.floor(value / REFUTATIONS_PER_GENERATION)

/** Whether the incarnation number is in the valid range, with headroom to refute it. A correct node never sends one outside that range. */
export const isPlausibleIncarnation = (value: Incarnation): boolean =>
  value >= REFUTATIONS_PER_GENERATION && generationOf(value) < GENERATIONS_MAX - 1
