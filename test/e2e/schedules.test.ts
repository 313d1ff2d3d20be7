import { afterAll, beforeAll, expect, it } from 'vitest'
import { TestMesh } from './support/mesh.ts'

let mesh: TestMesh

beforeAll(async () => {
  mesh = await TestMesh.form(['desk', 'attic'])
})

afterAll(() => mesh.end())

it('2 machines: a schedule runs on one, and the other shows its result and output', async () => {
  const schedule = (...words: string[]): Promise<string> => mesh.get('desk').cli(['schedule', ...words])
  const command = ['sh', '-c', 'echo $POPULI_SCHEDULE $POPULI_DUE_TIME $DAY; test -n "$DAY"']
  await schedule('add', 'note', '--cron', '*/5 * * * * *', '--on', 'attic', '--', ...command)
  await expect.poll(() => schedule('show', 'note')).toMatch(/attic +failed after .*: exit code 1/)
  await schedule('pause', 'note')
  expect(await schedule('logs', '-f', 'note')).toMatch(/^note \d{4}-\d\d-\d\dT\d\d:\d\d:\d[05]Z\n$/)
  expect(await schedule('run', '-f', 'note', '--env', 'DAY=monday')).toMatch(/Z monday\n$/)
})
