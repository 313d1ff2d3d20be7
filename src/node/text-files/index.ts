/** node/text-files: reads hand-written text and TOML files. The command line uses this module too, so it imports nothing else from the node. */
export { decodeText, encodeText, readForeignText, readTextFile, splitLines } from './text-file.ts'
export { findTomlKeyLine, isTable, parseToml } from './toml.ts'
