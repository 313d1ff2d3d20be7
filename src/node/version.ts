import { readFileSync } from 'node:fs'
import { z } from 'zod'

/** The package root. Both this source file and the bundle are two folders below it. */
export const PACKAGE_URL = new URL('../../', import.meta.url)

const manifest = z.object({ version: z.string() })

export const VERSION: string = manifest.parse(
  JSON.parse(readFileSync(new URL('package.json', PACKAGE_URL), 'utf8')),
).version
