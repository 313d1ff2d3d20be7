import { LIMITS } from '../limits.ts'
import { listKind } from './list.ts'
import { textKind } from './value.ts'

const { labelsMax, labelCharsMax } = LIMITS

/** Parses a user-chosen name, such as a label. */
export const nameKind = textKind(`a name of 1 to ${labelCharsMax} characters`, labelCharsMax)

export const labelsKind = listKind(nameKind, {
  accepts: `up to ${labelsMax} labels of 1 to ${labelCharsMax} characters, separated by commas`,
  max: labelsMax,
})
