/**
 * A small program in place of a node, with only a `NvidiaClient`. It asks the given driver library until it is killed.
 */
import { present, silentLogger } from '../../src/base/index.ts'
import { NvidiaClient } from '../../src/gpu/index.ts'

const library = present(process.argv[2], 'the library')
await new NvidiaClient({ library, logger: silentLogger }).sample()
