/**
 * Property tests draw the same inputs in every run, so that their result does not depend on chance. `FC_SEED=7 npm test` draws
 * others.
 */
import * as fc from 'fast-check'

fc.configureGlobal({ seed: Number(process.env['FC_SEED'] ?? 1) })
