/** Files that were fetched from a running task survive its restart (P11). */

import { afterAll, beforeAll, expect, it } from 'vitest'
import { TestMesh } from './support/mesh.ts'
import { UserShell } from './support/user-shell.ts'

let mesh: TestMesh

beforeAll(async () => {
  mesh = await TestMesh.form(['desk', 'laptop', 'nas'], { POPULI_LEASE_TTL_MS: '30000' })
})
afterAll(() => mesh?.end())

const SCRIPT = `echo 1 > grown
  if [ -e "$0" ]; then echo 2 >> grown; echo second > notes; exit; fi
  touch "$0"; echo first | tee notes only; exec sleep 999`

it.each([
  ['--keeper here', 'files ID --get', ['notes']],
  ['--keeper here', 'cp ID:notes .', ['notes']],
  ['--keeper nas --delete', 'files ID --get', ['notes', 'only']],
  ['--keeper here --checkpoint ck', 'files ID --get', []],
])('3 real nodes, %s: after `%s` and a restart, %j is set aside', async (options, fetch, aside) => {
  const user = new UserShell(mesh.get('laptop'))
  const id = await user.out(
    `populi submit --files --on desk --retries 1 ${options} -- sh -c '${SCRIPT}' "$PWD/../began"`,
  )
  await user.until(`populi logs ${id}`, /first/)
  await user.does(`populi ${fetch.replace('ID', id)}`)
  await mesh.get('desk').end('SIGTERM')
  await mesh.get('desk').up()

  const { err } = await user.does(`populi wait ${id}`)

  expect(await user.out('cat notes* grown*')).toBe('second\n1\n2')
  const saved =
    (await user.out('find . -path "./fetched-*" -type f -printf "%P\\n" | sort')).match(/.+/g) ?? []
  expect(saved.map((path) => path.split('/')[1])).toEqual(aside)
  for (const path of saved) {
    expect(await user.out(`cat ${path}`)).toBe('first')
    expect(err).toContain(path)
  }
})
