import { expect, it, onTestFinished } from 'vitest'
import { untilConnected } from './support/conditions.ts'
import { TestMesh } from './support/mesh.ts'
import { UserShell } from './support/user-shell.ts'

it('2 real nodes: a training that a script starts in its last line delivers its model, and a monitor beside one is ended', async () => {
  const mesh = await TestMesh.form(['desk', 'laptop'])
  onTestFinished(() => mesh.end())
  await untilConnected(mesh.nodes)
  const user = new UserShell(mesh.get('laptop'))
  await user.does(`echo 'sleep 2; echo trained >$1' >train.sh
    echo 'nohup sh train.sh last >log 2>&1 &' >last.sh
    echo 'tail -f /dev/null & sh train.sh beside' >beside.sh`)

  const last = await user.does('populi run --files --on desk -- sh last.sh')
  expect(last.err).toMatch(/waits for .*: sh train.sh last/)
  const beside = await user.does('populi run --files --on desk -- sh beside.sh')
  expect(beside.err).toContain('had left running: tail -f')
  expect(await user.out('cat last beside')).toBe('trained\ntrained')

  const limited = await user.type(`populi run --on desk --timeout 3s -- sh -c 'nohup sleep 600 &'`)
  expect(limited.code).toBe(124)
})
