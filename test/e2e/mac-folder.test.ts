import { expect, it, onTestFinished, vi } from 'vitest'
import { z } from 'zod'
import { DemoNode } from '../../bootstrap/testbeds/demo-node.ts'
import { untilConnected } from './support/conditions.ts'
import { canPlayMac, macPrefix } from './support/mac.ts'
import { TestMesh } from './support/mesh.ts'
import { UserShell } from './support/user-shell.ts'

const NOTEBOOK = `
import sqlite3, subprocess
db = sqlite3.connect("a.db", isolation_level=None)
db.executescript("pragma journal_mode=wal; create table t (n); insert into t values (1); pragma wal_checkpoint(truncate)")
task = "import sqlite3; db = sqlite3.connect('a.db'); db.execute('insert into t values (2)'); db.commit()"
subprocess.run(["R", "python3", "-c", task], check=True)
db.execute("insert into t values (3)")
db.close()
`
const ROWS = `
import glob, sqlite3
for path in sorted(glob.glob("*.db")): print(*[n for n, in sqlite3.connect(path).execute("select n from t")])
`

it.runIf(canPlayMac())('2 real nodes, F8: on a Mac, a result does not replace an open database', async () => {
  const mesh = await TestMesh.form(['attic'])
  onTestFinished(() => mesh.end())
  const mac = new DemoNode(mesh.folder, 'mac', {}, undefined, macPrefix(mesh.folder))
  onTestFinished(() => mac.end('SIGKILL'))
  const { invite } = await vi.waitFor(
    () => mesh.get('attic').json(z.object({ invite: z.string() }), ['invite']),
    60_000,
  )
  await mac.cli(['join', '-', '--node-id', 'mac'], invite)
  await mac.up()
  await untilConnected([mesh.get('attic'), mac])
  const user = new UserShell(mac, { NOTEBOOK, ROWS })

  const { err } = await user.does('python3 -c "$NOTEBOOK"')

  expect(err).toContain('a.db is open')
  expect(await user.out('python3 -c "$ROWS"')).toBe('1 3\n1 2')
})
