/** A keeper is lost for good, while the worker of its task still has that task's files. */

import { expect, it, onTestFinished } from 'vitest'
import { untilConnected } from './support/conditions.ts'
import { TestMesh } from './support/mesh.ts'
import { UserShell } from './support/user-shell.ts'

it('3 real nodes: expel names the server of a lost keeper, and its retry says how to get its data', async () => {
  const mesh = await TestMesh.form(['desk', 'laptop', 'nas'])
  onTestFinished(() => mesh.end())
  await untilConnected(mesh.nodes)
  const user = new UserShell(mesh.get('laptop'))
  const id = await user.out(`echo old > data
    populi submit --files --on desk --keeper nas --name app --restart always -- sh -c 'echo new >> data; echo up; exec sleep 999'`)
  await user.until(`populi logs ${id}`, /up/)
  await mesh.get('nas').end('SIGKILL')

  expect(await user.out('populi expel nas --yes')).toContain(`${id} (app)`)
  await user.until('populi tasks --state failed', new RegExp(id))
  await user.does('populi run --files --on desk -- true')
  const { err } = await user.does(`populi retry ${id}`)

  const advice = `populi files ${id} --on desk`
  expect(err).toContain(advice)
  await user.until(advice, /copies them/)
  const copy = /`(.*)`/.exec(await user.out(advice))?.[1]
  expect(await user.out(`${copy} >&2; cat results-*/data`)).toBe('old\nnew')
})
