/** Handles the requests of nodes whose model server borrows this machine's GPU through a helper process. */

import { CodedError, taskId } from '../../../../base/index.ts'
import { findAdminOrderAccessError } from '../../../../node/index.ts'
import { readPortExposure } from '../../../../os/index.ts'
import type { ModelsContext } from '../context.ts'
import type { LocalModelServers } from '../own-models.ts'
import { GET_FREE_HELPER_PORT, POLL_HELPER } from './messages.ts'

interface Host {
  readonly own: () => Pick<LocalModelServers, 'helperPort' | 'helperFor'> | undefined
  readonly isSharing: () => boolean
}

export function serveHelpers(context: ModelsContext, { own, isSharing }: Host): void {
  const { rpc, starts, self: node } = context
  rpc.handle(GET_FREE_HELPER_PORT, async (_, from) => {
    const guest = starts.guestBeside(from)
    if (guest !== undefined)
      throw new CodedError('models.helper_beside_guest', { guest: context.nameOf(guest), node })
    const port = isSharing() ? await own()?.helperPort() : undefined
    if (port === undefined) throw new CodedError('models.refused', { node, why: 'it does not share models' })
    return { port }
  })
  rpc.handle(POLL_HELPER, async ({ taskId: id, port }, from) => {
    const helper = own()?.helperFor(from, taskId(id))
    helper?.polled()
    if (starts.guestBeside(from) !== undefined) helper?.close()
    const order = findAdminOrderAccessError(
      context,
      'models',
      { user: from, owner: context.transport.self },
      false,
    )
    const listens = helper === undefined ? ('not' as const) : await readPortExposure(port)
    return {
      mustLeave: !isSharing() || order !== undefined || helper?.mustLeave === true,
      listens,
      isHung: listens === 'on_loopback' && (await helper?.isHung(port)) === true,
    }
  })
}
