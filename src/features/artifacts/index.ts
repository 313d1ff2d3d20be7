/** Small files that a command writes into `$POPULI_ARTIFACTS`, and that its submitter keeps. */

import { defineFeature } from '../feature.ts'
import { addArtifactsCommand } from './cli/artifacts.ts'
import { ARTIFACT_CALLS } from './spec.ts'

export const artifactsFeature = defineFeature({
  name: 'artifacts',
  calls: ARTIFACT_CALLS,
  load: () => import('./node/index.ts'),
  commands: { artifacts: addArtifactsCommand },
})

export { fetchArtifact } from './read-artifact.ts'
