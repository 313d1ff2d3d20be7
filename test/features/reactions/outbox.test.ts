import { expect, test } from 'vitest'
import { CodedError, LIMITS } from '../../../src/base/index.ts'
import { Outbox } from '../../../src/features/reactions/node/outbox.ts'
import { VirtualTime } from '../../node/support/virtual-time.ts'
import { MINUTE } from './support.ts'

function scene() {
  const time = new VirtualTime()
  const sent: string[] = []
  const dropped: string[] = []
  const broken = new Set(['phone'])
  const outbox = new Outbox({
    clock: time,
    clockHistory: { measureAge: (stamp: number) => time.wall() - stamp },
    scheduler: time,
    wins: async () => true,
    async deliver({ name }, { text }) {
      if (broken.has(name)) throw new CodedError('notify.failed')
      if (text.startsWith('bad')) throw new CodedError('notify.refused')
      sent.push(text)
    },
    onOutcome: ({ message }, outcome) => void (outcome === 'dropped' && dropped.push(message.text)),
  })
  outbox.use(['phone', 'screen'].map((name) => ({ name, type: 'desktop' })))
  const post = (channel: string, text: string): Promise<void> =>
    outbox.post({
      channel,
      message: { id: text, text, rule: 'r', event: undefined },
      atUnixMs: time.wall(),
      claim: undefined,
    })
  return { time, sent, dropped, broken, outbox, post }
}

test('a broken channel delays no other, and delivers in order when it works again', async () => {
  const { time, sent, dropped, broken, outbox, post } = scene()
  await Promise.all([
    post('phone', 'one'),
    post('phone', 'bad'),
    post('phone', 'two'),
    post('screen', 'three'),
  ])
  await time.run(60 * MINUTE)
  expect([sent, outbox.problems.length]).toEqual([['three'], 1])
  broken.clear()
  await time.run(MINUTE)
  expect(sent.join()).toMatch(/^three,one That was 1 h ago.,two That was 1 h ago.$/)
  expect([dropped, outbox.problems]).toEqual([['bad'], []])
})

test('the fullest channel loses its oldest message at the limit, and all are dropped after a day', async () => {
  const { time, dropped, broken, outbox, post } = scene()
  broken.add('screen')
  await post('screen', 'rare')
  for (let count = 0; count < LIMITS.noticesWaitingMax; count += 1) await post('phone', `${count}`)
  expect(dropped).toEqual(['0'])
  await time.run(LIMITS.noticeAgeMsMax + MINUTE)
  expect(outbox.pending).toEqual([])
})
