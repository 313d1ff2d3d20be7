/** Rules in `populi.toml` that notify or act when an event happens. */

import { defineFeature } from '../feature.ts'
import { addReactions, addReload } from './cli/reactions.ts'
import { REACTIONS_CALLS, RULE_TABLES } from './spec.ts'

export const reactionsFeature = defineFeature({
  name: 'reactions',
  calls: REACTIONS_CALLS,
  load: () => import('./node/index.ts'),
  commands: { reactions: addReactions, reload: addReload },
  tables: RULE_TABLES,
})
