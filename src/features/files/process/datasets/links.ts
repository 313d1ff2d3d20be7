import { readlinkSync } from 'node:fs'
import { tryOrUndefined } from '../../../../base/index.ts'
import { isDatasetTarget } from '../../core/index.ts'

export const isDatasetLink = (location: string): boolean =>
  isDatasetTarget(tryOrUndefined(() => readlinkSync(location)) ?? '')
