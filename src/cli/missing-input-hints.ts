/** Explains a failure by a file that the command's error names, and that is here but not on its worker. */

import { existsSync } from 'node:fs'
import { isAbsolute, join } from 'node:path'
import type { RunRequest } from '../node/control/index.ts'
import { printable } from './render/text.ts'

export function findMissingInputHint(
  cwd: string,
  { argv, folder, inside }: RunRequest,
  errors: string,
): string | undefined {
  if ((folder ?? inside) !== undefined) return undefined
  const missed = argv
    .flatMap((word) => word.split(/[\s;&|"'=]+/))
    .find(
      (word) => /\w/.test(word) && !isAbsolute(word) && errors.includes(word) && existsSync(join(cwd, word)),
    )
  return missed && `${printable(missed)} is in this folder, which only \`--files\` uploads`
}
