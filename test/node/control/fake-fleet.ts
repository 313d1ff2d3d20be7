import { CodedError, nodeId } from '../../../src/base/index.ts'
import type { NodeControl } from '../../../src/node/control/index.ts'

/** A mesh in which nothing needs any machine. Tests of the fleet put the calls of a node here. */
export class FakeFleet {
  absence: NodeControl['absence'] = ({ node }) => Promise.reject(new CodedError('absence.unknown', { node }))
  depends: NodeControl['depends'] = async ({ node }) => ({
    node: nodeId(node),
    needs: [],
    more: 0,
    unasked: [],
  })
}
