import { expect, it } from 'vitest'
import { meshFile } from './mesh-file/support.ts'
import { Scene, THREE } from './scene.ts'

const job = (lines = '', name = 'job'): string =>
  `[schedules.${name}]\ncron = "*/10 * * * * *"\nzone = "utc"\ncommand = ["sleep", 3000]\n${lines}\n`

const apply = (scene: Scene, text: string, options = '--yes', at = 'desk') =>
  scene.populi(at, `apply ${meshFile(text)} ${options}`)

const names = (scene: Scene): readonly string[] =>
  Array.from(scene.mesh.get('desk').node.authority.machine.schedules(), ({ name }) => name).sort()

it('3 machines: a file changes nothing without --yes, and nothing the second time on any machine', async () => {
  const scene = await Scene.start(THREE)
  const text = job('on = "Attic"\nenv = { A = "1", B = "2" }')
  expect((await apply(scene, text, '')).out).toMatch(/^\+ job\n.*machines +attic\nNothing was changed/s)
  expect(names(scene)).toEqual([])
  await apply(scene, text)
  await scene.untilStarts(1)
  const reordered = job('env = { B = 2, A = 1 }\non = "attic"\nshare-gpu = false', 'JOB')
  for (const at of THREE)
    expect((await apply(scene, reordered, '--yes --prune', at)).out).toBe(
      '  job is unchanged\nThere is nothing to change.\n',
    )
  expect(scene.row().versions).toHaveLength(1)
})

it('1 machine: the difference names a changed variable without its values', async () => {
  const scene = await Scene.start(['desk'])
  await scene.add('desk', '--env TOKEN=hush1 --gpus 0 -- sleep 3000')
  const text = job('env.TOKEN = "hush2"')
  const { out } = await apply(scene, text, '--json')
  expect(JSON.parse(out)).toMatchObject({ changes: 1, applied: false, schedules: [{ action: 'change' }] })
  expect(out).not.toContain('hush')
  expect((await apply(scene, text)).out).toBe(
    '~ job\n    env       TOKEN → TOKEN (new value)\n    gpus      0 → (none)\n1 schedule was changed.\n',
  )
  expect(scene.row().versions[0].text.json).toContain('hush2')
})

it.each([
  ['on = "dsek"', /mesh\.toml:10: .*dsek.*did you mean desk/s],
  ['path = "photos"', /mesh\.toml:6: no machine can run the schedule late .*named paths.*populi reload/],
])('1 machine: with %s in the last schedule, the first is not added either', async (line, error) => {
  const scene = await Scene.start(['desk'])
  expect((await apply(scene, job() + job(line, 'late'))).err).toMatch(error)
  expect(names(scene)).toEqual([])
})

it('1 machine: a pause holds from the first moment until the file ends it', async () => {
  const scene = await Scene.start(['desk'])
  await apply(scene, job('paused = true'))
  expect((await apply(scene, job('retries = 1'))).err).toContain('job stays paused')
  await scene.mesh.time.run(11_000)
  expect(scene.starts).toEqual([])
  await apply(scene, job('retries = 1\npaused = false'))
  await scene.untilStarts(1)
  expect(scene.row().versions).toHaveLength(2)
})

it('1 machine: only --prune removes, and a second call finishes what a running schedule has stopped', async () => {
  const scene = await Scene.start(['desk'])
  await apply(scene, job() + job('paused = true', 'a'))
  expect((await apply(scene, '')).out).toContain('job is not in the file')
  await scene.untilStarts(1)
  const rename = () => apply(scene, job('', 'renamed'), '--yes --prune')
  expect(await rename()).toMatchObject({
    code: 4,
    err: expect.stringContaining('at job, after 1 of 3 changes'),
  })
  expect(names(scene)).toEqual(['job'])
  await scene.untilResults(1)
  await rename()
  expect(names(scene)).toEqual(['renamed'])
})

it('1 machine: an empty file removes nothing, and one with only [schedules] removes all', async () => {
  const scene = await Scene.start(['desk'])
  await apply(scene, job('paused = true'))
  expect(await apply(scene, '', '--yes --prune')).toMatchObject({
    code: 2,
    err: expect.stringContaining('[schedules]'),
  })
  expect(names(scene)).toEqual(['job'])
  await apply(scene, '[schedules]', '--yes --prune')
  expect(names(scene)).toEqual([])
})

it('3 machines: one that stops lending itself takes its schedule over, and the others leave it alone', async () => {
  const scene = await Scene.start(THREE)
  const text = job('on = "attic"')
  await apply(scene, text)
  await scene.stopLending('attic')
  expect((await apply(scene, text, '--yes', 'attic')).out).toContain('desk → this machine')
  expect((await apply(scene, text)).out).toContain('nothing to change')
})

it('3 machines: without a majority, no difference is shown from an old copy', async () => {
  const scene = await Scene.start(THREE)
  for (const name of ['attic', 'box']) scene.mesh.kill(name)
  await scene.mesh.time.run(5000)
  expect(await apply(scene, '[schedules]', '--prune')).toMatchObject({ code: 5, out: '' })
})
