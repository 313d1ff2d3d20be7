import type { Host, Parts } from '../../../node/index.ts'
import type { BACKUP_CALLS } from '../spec.ts'
import { copyOfMesh } from './mesh-copy.ts'

export const create = (host: Host): Parts<typeof BACKUP_CALLS> => ({
  handlers: {
    backup: async (_, report) =>
      report({
        type: 'output',
        stream: 'stdout',
        chunk: await copyOfMesh(host, host.node, host.network.addresses()),
      }),
  },
})
