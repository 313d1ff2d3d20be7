/**
 * SWIM's incarnation number. Only the member itself raises it, to refute what others report about it. It is higher in
 * each new generation than in all earlier ones. Only the generations are counted on disk; each has space for a million refutations.
 */
import { type Incarnation, incarnation } from '../base/index.ts'

const REFUTATIONS_PER_GENERATION = 2 ** 20
/** The rest of the exact integers. */
const GENERATIONS_MAX = 2 ** 32

/** @param generation 1 or more, kept on disk. It may be as large as the seconds since 1970. */
export const firstIncarnation = (life: number): Incarnation => incarnation(life * REFUTATIONS_PER_GENERATION)

/** 0 for a member that was never heard from. */
export const generationOf = (value: Incarnation): number => Math.floor(value / REFUTATIONS_PER_GENERATION)

/** Whether a node can have had this incarnation and can still refute it. This program sends no other ones. */
export const isPlausible = (value: Incarnation): boolean =>
  value >= REFUTATIONS_PER_GENERATION && generationOf(value) < GENERATIONS_MAX - 1
