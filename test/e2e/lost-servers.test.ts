/** The keeper or the worker of a server with data is lost for good. */

import { expect, it, onTestFinished } from 'vitest'
import { TestMesh } from './support/mesh.ts'
import { UserShell } from './support/user-shell.ts'

it('3 real nodes: expel names the server of a lost keeper, and its retry has its data', async () => {
  const mesh = await TestMesh.form(['desk', 'laptop', 'nas'])
  onTestFinished(() => mesh.end())
  const user = new UserShell(mesh.get('laptop'))
  const id = await user.out(`echo old > data
    populi submit --files --on desk --keeper nas --name app --restart always -- sh -c 'echo new >> data; xargs < data; exec sleep 999'`)
  await user.until(`populi logs ${id}`, /old new/)
  await mesh.get('nas').end('SIGKILL')

  expect(await user.out('populi expel nas --yes')).toContain(`${id} (app)`)
  await user.until('populi tasks --state failed', new RegExp(id))
  await user.does('populi run --files --on desk -- true')

  const again = await user.out(`populi retry ${id}`)

  await user.until(`populi logs ${again}`, /old new new/)
})

it.each(['desk', 'here'])(
  '3 real nodes, keeper %s: a server whose machine is replaced fails, and its retry has the downloaded data',
  async (keeper) => {
    const mesh = await TestMesh.form(['desk', 'laptop', 'nas'], { POPULI_LEASE_TTL_MS: '20000' })
    const successor = mesh.fresh('successor')
    onTestFinished(() => successor.end('SIGKILL').then(() => mesh.end()))
    const user = new UserShell(mesh.get('laptop'))
    const id = await user.out(`echo old > data
      populi submit --files --on nas --keeper ${keeper} --restart always -- sh -c 'echo new >> data; xargs < data; exec sleep 999'`)
    await user.until(`populi logs ${id}`, /old new/)
    await user.does(`populi files ${id} --get`)
    await mesh.get('nas').end('SIGKILL')
    await user.does('populi expel nas --yes')
    const { invite } = JSON.parse(await mesh.get('desk').cli(['invite', '--json']))
    await successor.cli(['join', '-', '--node-id', 'nas'], invite)
    await successor.up()

    await user.until('populi tasks --state failed', new RegExp(id))
    await user.until('populi run --on nas -- echo up || true', /up/)
    const again = await user.out(`populi retry ${id}`)

    await user.until(`populi logs ${again}`, /old new new/)
  },
)
