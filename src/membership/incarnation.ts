/**
 * SWIM's incarnation number. Only the member itself raises it, to refute what others report about it. It is higher in each new generation
 * than in all earlier ones. Only the generation is stored on disk; each generation allows a million refutations.
 */
import { type Incarnation, incarnation } from '../base/index.ts'

const REFUTATIONS_PER_GENERATION = 2 ** 20
/** Keeps incarnations within the range of safe integers. */
const GENERATIONS_MAX = 2 ** 32

/** @param generation 1 or more, kept on disk. It may be as large as the seconds since 1970. */
export const firstIncarnation = (generation: number): Incarnation =>
  incarnation(generation * REFUTATIONS_PER_GENERATION)

/** 0 for a member that was never heard from. */
export const generationOf = (value: Incarnation): number => Math.floor(value / REFUTATIONS_PER_GENERATION)

/** Whether a node can have had this incarnation and can still refute it. A correct node never sends any other. */
export const isPlausibleIncarnation = (value: Incarnation): boolean =>
  value >= REFUTATIONS_PER_GENERATION && generationOf(value) < GENERATIONS_MAX - 1
