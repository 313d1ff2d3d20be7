/** The `[paths]` table: maps the names that commands use to files and folders on this machine. */

import { homedir } from 'node:os'
import { resolve } from 'node:path'
import { LIMITS } from '../../base/index.ts'
import {
  defineSetting,
  pathNameKind,
  pathVariableName,
  Refused,
  type ValueKind,
} from '../../base/values/index.ts'
import { readTableEntries } from './value-kinds.ts'

type Paths = Readonly<Record<string, string>>

const pathsKind: ValueKind<Paths> = {
  accepts: `a table of up to ${LIMITS.pathsMax} names and full paths, such as \`photos = "/srv/photos"\`, or a text with a line \`NAME=path\` for each`,
  read: (given) => {
    const entries = readTableEntries(given)
    if (entries instanceof Refused) return entries
    if (entries.length > LIMITS.pathsMax) return new Refused(`the table has ${entries.length}`)
    const paths: Record<string, string> = {}
    for (const [key, path] of entries) {
      const name = pathNameKind.read(key)
      if (name instanceof Refused) return new Refused(`the name "${key}" must have ${pathNameKind.accepts}`)
      if (typeof path !== 'string' || !/^(~$|~?\/[^\0\n]*$)/.test(path))
        return new Refused(`the path of ${name} must be one line that begins with / or ~/`)
      const twin = Object.keys(paths).find((other) => pathVariableName(other) === pathVariableName(name))
      if (twin !== undefined)
        return new Refused(`${twin} and ${name} would both be $${pathVariableName(name)}`)
      // `resolve` drops a trailing slash. A command for which the slash matters, such as rsync, must add it.
      paths[name] = resolve(path.replace(/^~/, () => homedir()))
    }
    return paths
  },
}

export const PATHS_SETTING = defineSetting<Paths>({
  key: 'paths',
  isTable: true,
  env: ['POPULI_PATHS'],
  flag: 'paths',
  kind: pathsKind,
  default: {},
  defaultText: 'none',
  doc: 'Names for files and folders of this machine. A task with `--path photos` runs only on a machine that has this name, and `@photos` in its command becomes the path there. In the file this is a table `[paths]`, which `populi reload` puts in force.',
})
