/**
 * Somebody on the same network who pretends to show three words. He answers searches like every node, with words that he has made up.
 *
 * Usage: node neighbour.ts ADDRESS. It writes a line when it is ready, and one for each machine that tries its words there.
 */
import { CodedError, SystemClock, silentLogger, unixMs } from '../../../src/base/index.ts'
import { createFacade } from '../../../src/http/index.ts'
import { answerMdnsQueries } from '../../../src/mdns/index.ts'
import { WordInviteServer } from '../../../src/node/joining/shown-invite.ts'
import { SystemScheduler } from '../../../src/node/transport/ports.ts'

const [host = ''] = process.argv.slice(2)
const clock = new SystemClock()
const logger = {
  ...silentLogger,
  info: (_: object, message: string) => void process.stdout.write(`${message}\n`),
  warn: (_: object, message: string) => void process.stdout.write(`${message}\n`),
}
const words = new WordInviteServer({
  clock,
  scheduler: new SystemScheduler(),
  urls: () => facade.urls(),
  inviteState: () => ({ expiresUnixMs: unixMs(clock.wall() + 900_000), usedBy: undefined }),
  answerSearches: answerMdnsQueries,
  logger,
})
const facade = createFacade({
  enrol: () => Promise.reject(new CodedError('enrol.invite_unknown')),
  words,
  clock,
  logger: silentLogger,
})
await facade.listen({ host, port: 0 })
await words.show({ invite: 'an invite of the neighbour', isNew: true })
process.stdout.write('ready\n')
