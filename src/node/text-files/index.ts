/** node/text-files: reads text files that people write, and TOML in them. The command line uses it too, so it loads nothing else of the node. */
export { decodeText, encodeText, readTextFile } from './text-file.ts'
export { isTable, lineOfKey, parseToml } from './toml.ts'
