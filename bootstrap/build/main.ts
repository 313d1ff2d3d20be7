/**
 * `npm run build`: writes `dist`, the program as it is installed. It holds all JavaScript that the program needs; only the packages under
 * `dependencies` in package.json, which contain machine code, stay outside (docs/internals/dependencies.md).
 */
import { rm } from 'node:fs/promises'
import { fileURLToPath } from 'node:url'
import { bundleProgram } from './program.ts'
import { bundleTypes } from './types.ts'

const root = fileURLToPath(new URL('../../', import.meta.url))
const [folder = `${root}dist`] = process.argv.slice(2)

await rm(folder, { recursive: true, force: true })
await Promise.all([bundleProgram(root, folder), bundleTypes(root, folder)])
