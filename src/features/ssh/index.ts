/** Makes machines and running tasks hosts for OpenSSH. Each connection is a task that runs `sshd` on its standard input and output. */

import { defineFeature } from '../feature.ts'
import { addSsh } from './cli/ssh.ts'

export const sshFeature = defineFeature({
  name: 'ssh',
  calls: {},
  load: () => import('./node/index.ts'),
  commands: { ssh: addSsh },
})
