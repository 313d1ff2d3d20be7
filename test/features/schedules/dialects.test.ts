import { expect, it } from 'vitest'
import { cronWarning } from '../../../src/features/schedules/timetable.ts'
import { Scene } from './scene.ts'

it.each([
  ['0/15 * * * ? *', "write '0/15 * * * *'"],
  ['0 10 ? * 2 *', "write '0 10 * * mon'"],
  ['30 2 * * * *', "write '30 2 * * *'"],
  ['0 0 12 ? * 2-6', 'is tue-sat here and mon-fri for Quartz'],
  ['0 15 10 ? * 6#3', 'is sat#3 here and fri#3 for Quartz'],
  ['0 12 ? * 6L', 'is satL here and friL for Quartz'],
  ['? 12 * * *', '? means every value'],
  ['0 0 0 13 * 5', 'write +5'],
])('%s gets a warning', (cron, words) => expect(cronWarning(cron)).toContain(words))

it.each([
  '30 2 * * 1-5',
  '@daily',
  '* * * * * *',
  '*/10 * * * * *',
  '0 30 2 * * *',
  '0 0 12 * * ?',
  '0 0 12 ? * MON',
])('%s gets none', (cron) => expect(cronWarning(cron)).toBeUndefined())

it('noon as AWS writes it is accepted, with a warning that says how it is read', async () => {
  const scene = await Scene.start(['desk'])
  const { code, err } = await scene.type('desk', "add job --cron '0 12 * * ? *' --zone UTC -- x")
  expect(code).toBe(0)
  expect(err).toContain(
    "is read as second 0, minute 12, hour *, day *, month ?, weekday *; if the last field is the year, as for AWS, write '0 12 * * *'",
  )
})
