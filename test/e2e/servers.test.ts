/** Updates and crash loops of servers on real nodes. They are typed on a laptop, and run on desk. */
import { appendFileSync, existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { TestMesh } from './support/mesh.ts'
import { UserShell } from './support/user-shell.ts'

let mesh: TestMesh

beforeAll(async () => {
  mesh = await TestMesh.form(['nas', 'laptop', 'desk'], { POPULI_LEASE_TTL_MS: '120000' })
})
afterAll(() => mesh?.end())

const submit = (name: string, keeper: string) =>
  `populi submit --files --on desk --keeper ${keeper} --restart always --name ${name} --`

const ADD_ROW = `import sqlite3, sys, time
db = sqlite3.connect("app.db", isolation_level=None)
db.executescript("pragma journal_mode=wal; create table if not exists t (n); insert into t values (1)")
print("rows", *db.execute("select count(*) from t").fetchone(), open("version").read().strip(), flush=True)
time.sleep(int(sys.argv[1]))`

it.each(['here', 'nas'])(
  'keeper %s: a database outlasts restart, cancel, retry and submit',
  async (keeper) => {
    const user = new UserShell(mesh.get('laptop'))
    const name = `db-${keeper}`
    const serve = `${submit(name, keeper)} python3 app.py 999`
    const shows = (text: string) => user.until(`populi logs ${name}`, text)
    await user.does(
      `cat > app.py <<'E'\n${ADD_ROW}\nE\necho 'app.*db*' > .gitignore; echo v1 > version; python3 app.py 0; ${serve}`,
    )
    await shows('rows 1 v1')

    expect((await user.does(`echo v2 > version; python3 app.py 0; populi restart ${name}`)).err).toBe(
      'populi: changed in the folder: version\n',
    )
    await shows('rows 2 v2')

    expect(await user.out(`populi cancel ${name}`)).toContain('downloaded')
    expect((await user.does(`echo v3 > version; populi retry ${name}`)).err).not.toMatch(
      /lacks|--get|saved as/,
    )
    await shows('rows 3 v3')

    const tried = await user.does(
      `rm app.*db*; populi files ${name} --get; python3 app.py 0; python3 app.py 0; ${serve}`,
    )
    await shows('rows 4 v3')
    expect(tried.err + (await user.out(`populi logs ${name} 2>&1`))).toContain(
      'the server keeps its own database',
    )

    await user.does(`populi cancel ${name}; rm app.*db*; populi files --on desk --delete; ${serve}`)
    await shows('rows 5 v3')

    await user.does(`populi cancel ${name}; populi files ${name} --delete; rm app.*db*; ${serve}`)
    await shows('rows 1 v3')
    await user.does(`populi cancel ${name}`)
  },
)

it('an update replaces the code, and leaves what the server has written, deleted and committed', async () => {
  const user = new UserShell(mesh.get('laptop'))
  const script = `[ -e began ] || { echo server | tee both theirs gone-here > began; rm deleted; git init -q wiki; mkdir -m 700 data; }
    grep -r . --exclude-dir=.git . | sort; ls -d wiki/.git; stat -c %a data; echo end; exec sleep 999`
  const serve = `${submit('files', 'nas')} sh -c '${script}'`
  await user.does(`mkdir old; for name in code both theirs deleted gone-here old/code; do echo first > $name; done
    ${serve}`)
  await user.until('populi logs files', 'end')
  await user.does(`echo edit | tee code both > new; rm -r old gone-here; mkdir data; ${serve}`)
  const expected = [
    'began:server',
    'both.kept-1:server',
    'both:edit',
    'code:edit',
    'gone-here:server',
    'new:edit',
    'theirs:server',
  ]
  const printed = [...expected.map((line) => `./${line}`), 'wiki/.git', '700', 'end'].join('\n')
  await user.until('populi logs files', 'end')
  expect(await user.does('populi logs files')).toEqual({
    code: 0,
    out: printed,
    err: 'populi: the both that was made on the worker is now called both.kept-1\n',
  })

  await user.does(`populi files files --get; populi exec files -- sh -c 'echo newer > theirs'; ${serve}`)
  await user.until('populi logs files', 'end')
  expect(await user.does('populi logs files')).toEqual({
    code: 0,
    out: printed.replace('theirs:server', 'theirs:newer'),
    err: '',
  })
  await user.does('populi cancel files')
})

it('a name keeps its state through a second submit, git stash and a new command, and other tasks get none', async () => {
  const user = new UserShell(mesh.get('laptop'))
  const count = `sh -c 'echo >> state; echo $(wc -l < state)$MARK; exec sleep 999'`
  const again = `populi submit --files --on desk --restart always --name web -- ${count}`
  await user.does(
    `touch state app; git init -qb main; git add .; git commit -qm seed; ${submit('web', 'nas')} ${count}`,
  )
  await user.until('populi logs web', /^1$/)
  expect(await user.type(`${submit('web', 'here')} ${count}`)).toMatchObject({ code: 4, out: '' })
  expect((await user.does(again)).err).toContain('it replaces the server of task')
  await user.until('populi logs web', /^2$/)
  expect(await user.out('populi run --files --on desk -- cat state')).toBe('')
  expect(await user.type('populi restart last')).toMatchObject({
    code: 4,
    err: expect.stringContaining('`populi retry '),
  })

  await user.does(`populi cancel web; test -s state; ${submit('web', 'nas')} ${count}`)
  await user.until('populi logs web', /^3$/)
  const { out, err } = await user.does(
    `git stash -q; git checkout -qb new; echo >> app; populi restart web --env MARK=x -- ${count} more`,
  )
  expect(out).toMatch(/^\d+$/)
  expect(err.trimEnd().replaceAll('populi: ', '').split('\n')).toEqual([
    `command: ${count} -> ${count} more`,
    'branch: main -> new',
    '$MARK: none -> set',
    'changed in the folder: app, state',
    'not uploaded, because the server has a newer version: state; `populi cp` replaces it on purpose',
  ])
  await user.until('populi logs web', /^4x$/)
  await user.does('populi cancel web')
})

it('a crash loop is a problem on every admin, notifies once, and ends with an update', async () => {
  const [user, other] = [new UserShell(mesh.get('laptop')), new UserShell(mesh.get('desk'))]
  const messages = join(mesh.folder, 'messages')
  appendFileSync(
    join(mesh.get('desk').dataDir, 'populi.toml'),
    `\n[[notify]]\ntype = "command"\ncommand = ["sh", "-c", "cat >> ${messages}"]
[[reaction]]\non = ["task:failed"]\nranLongerThan = "5m"\ndo = { notify = "command" }\n`,
  )
  await other.does('populi reload')
  await user.does(`echo 'import flusk' > app.py; ${submit('loop', 'nas')} python3 app.py`)
  const problem = "server loop keeps ending with exit code 1 (ModuleNotFoundError: No module named 'flusk')"
  await user.until('populi status', problem)
  await other.until('populi doctor', problem)
  await expect.poll(() => existsSync(messages)).toBe(true)

  expect(await user.type(`populi restart loop -- sh -c 'if then'`)).toMatchObject({
    code: 1,
    out: expect.stringMatching(/^\d+$/),
    err: expect.stringMatching(/loop has ended at once.*syntax error/is),
  })
  await user.does('populi restart loop -- sleep 999')
  await other.until('populi status | grep -c problem', '0')
  expect(readFileSync(messages, 'utf8').trim()).toBe(
    'The server "loop" on desk keeps ending with exit code 1.',
  )
  await user.does('populi cancel loop')
})
