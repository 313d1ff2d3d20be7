/** Marks single tests as nightly, in a file whose other tests always run. `slices.ts` has the whole files. */
import { relative } from 'node:path'
import { expect } from 'vitest'
import { ROOT, skipsNightlyTests } from './slices.ts'

/** For the present test file. Several files share a process, and so this module. */
export const isShortRun = () => skipsNightlyTests(relative(ROOT, expect.getState().testPath ?? ''))

/** The options of a test or suite. The tag skips it. */
export const NIGHTLY = {
  get tags() {
    return isShortRun() ? ['nightly'] : []
  },
}

/** Use this instead of `runIf`, whose true condition would override the tag. */
export const nightlyIf = (canRun: boolean) => ({ ...NIGHTLY, ...(!canRun && { skip: true }) })
