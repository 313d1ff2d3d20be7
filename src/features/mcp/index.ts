/** A Model Context Protocol server, through which a coding agent uses the mesh with fewer rights than its user (ADR 0093). */

import { defineFeature } from '../feature.ts'
import { addMcp } from './cli/mcp.ts'

export const mcpFeature = defineFeature({
  name: 'mcp',
  calls: {},
  load: async () => ({ create: () => ({ handlers: {} }) }),
  commands: { mcp: addMcp },
})
