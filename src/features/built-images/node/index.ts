import { z } from 'zod'
import { LIMITS } from '../../../base/index.ts'
import type { RunRequest } from '../../../node/control/index.ts'
import type { FeatureParts, Host } from '../../../node/index.ts'
import { peerRequest } from '../../../node/peers/index.ts'
import { SUBMITTING_ROLES } from '../../../node/roles/index.ts'

/** A machine that answers later counts as lacking the image, which only makes it the last choice. */
const ANSWER_MS = 2000

const HAS_IMAGE = peerRequest('images.has', {
  roles: SUBMITTING_ROLES,
  input: z.object({ image: z.string().regex(/^\w/).max(LIMITS.addressBytesMax) }),
  output: z.boolean(),
})

export function create({ node, containers: { images } }: Host): FeatureParts {
  node.rpc.handle(HAS_IMAGE, async ({ image }) => (await images.findBuild(image)) !== undefined)
  const completeRequest = async ({ imageBuild: _, ...request }: RunRequest): Promise<RunRequest> => {
    const { image, pull } = request.demand?.resources ?? {}
    const build = image === undefined || pull ? undefined : await images.findBuild(image)
    if (image === undefined || !build?.isBuiltHere) return request
    const workers = node.membership.members().filter(({ self, peer, record }) => {
      return (
        request.on === undefined && (self || (record?.container_engine && node.membership.isReachable(peer)))
      )
    })
    const answers = await Promise.all(
      workers.map(
        ({ self, peer }) =>
          self || node.rpc.request(peer, HAS_IMAGE, { image }, ANSWER_MS).catch(() => false),
      ),
    )
    const on = workers.flatMap(({ nodeId }, at) => (answers[at] ? nodeId : []))
    return { ...request, imageBuild: { engine: build.engine, created_unix_ms: build.createdUnixMs, on } }
  }
  return { handlers: {}, completeRequest }
}
