import { readFileSync } from 'node:fs'
import { z } from 'zod'

/** The sources and the bundle both lie two folders below it. */
export const PACKAGE_URL = new URL('../../', import.meta.url)

const manifest = z.object({ version: z.string() })

/** The version of this program from its package.json, which is two folders up from both `src/node` and `dist/node`. */
export const VERSION: string = manifest.parse(
  JSON.parse(readFileSync(new URL('package.json', PACKAGE_URL), 'utf8')),
).version
