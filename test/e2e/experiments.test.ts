/** What you submitted is what runs (promise P12), as a researcher types it. `folder-histories.test.ts` draws the combinations. */
import { existsSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest'
import { NIGHTLY, nightlyIf } from '../nightly.ts'
import { untilAllSee, untilConnected, untilTask } from './support/conditions.ts'
import { closeLid, TestMesh } from './support/mesh.ts'
import { UserShell } from './support/user-shell.ts'

const tool = (path: string) => fileURLToPath(new URL(`../../node_modules/.cache/${path}`, import.meta.url))
const [TORCH, SNAKEMAKE] = [tool('torch/bin/python'), tool('python/bin/snakemake')]

let mesh: TestMesh
let user: UserShell
let outside: string

beforeAll(async () => {
  mesh = await TestMesh.form(['nas', 'laptop', 'attic'], (name) => ({
    POPULI_LEASE_TTL_MS: '120000',
    ...(name === 'laptop' && { VOX_MESH_DEVICE_CLASS: 'laptop' }),
  }))
})
afterAll(() => mesh?.end())

beforeEach(async () => {
  outside = mkdtempSync(join(mesh.folder, 'outside-'))
  user = new UserShell(mesh.get('laptop'))
  await untilConnected(mesh.nodes)
})

const write = (path: string, text: string) => writeFileSync(join(user.folder, path), text)
const until = (file: string) => `until [ -e ${outside}/${file} ]; do sleep 0.1; done`
/** Each member goes on when so many have begun. */
const meet = (count: number) =>
  `touch ${outside}/$POPULI_ARRAY_INDEX; until [ $(ls ${outside} | wc -l) -ge ${count} ]; do sleep 0.1; done`

describe.each(['here', 'nas'])('3 real nodes, with --keeper %s', (keeper) => {
  const S = `populi submit --files --on attic --keeper ${keeper}`
  /** Tasks with `--after $busy` wait until the test makes the file `go`. */
  const busy = () => `busy=$(populi submit --on attic --keeper ${keeper} -- sh -c '${until('go')}')`

  it('E3, E6: a waiting task has its large input, and an evaluation its own model long after that was replaced', async () => {
    const out = await user.out(`${busy()}
      make() { { echo $1; head -c 21000000 /dev/zero; } > train.npy; }
      make first; one=$(${S} --after $busy -- cp train.npy model.pt)
      make other; two=$(${S} --after $one -- cp train.npy model.pt)
      touch ${outside}/go; populi wait -q $two; head -n1 model.pt; ls
      populi logs -f $(${S} --after $one -- head -n1 model.pt)
      populi logs -f $(populi retry last)`)
    expect(out.split('\n')).toEqual(['other', 'model.pt', 'train.npy', 'first', 'first'])
  })

  it('E4: tasks that take turns on one machine each see the rows before them', async () => {
    const all = `--cores ${JSON.parse(await user.out('nproc'))}`
    const out = await user.out(`${S} ${all} -- sh -c '${until('go')}' > /dev/null
      sweep=$(${S} ${all} --array 1-6 -- sh -c 'echo $POPULI_ARRAY_INDEX >> results.csv')
      touch ${outside}/go; populi wait -q $sweep; ls; sort results.csv | xargs`)
    expect(out).toBe('results.csv\n1 2 3 4 5 6')
  })

  it('one member of --each is retried with its line', async () => {
    const out = await user.out(`printf 'a\\nb\\n' > names; echo first > a
      id=$(${S} --each names -- cp {} {}.out); populi wait -q $id || echo second > b
      populi wait -q $(populi retry $((id + 2))); cat *.out`)
    expect(out).toBe('first\nsecond')
  })

  it('a row that was also appended at home, and a deleted result that --after brings back, are named', async () => {
    const { err } = await user.does(`echo loss > rows.csv
      id=$(${S} -- sh -c '${until('go')}; echo 0.5 >> rows.csv; touch bad good')
      echo 0.5 >> rows.csv; touch ${outside}/go; populi wait $id
      rm bad; populi wait $(${S} --after $id -- true)`)
    expect(err).toContain('kept only once in rows.csv')
    expect(err).toMatch(/not as they are in the folder: bad$/m)
  })

  it('a retry names the files that a cancelled task has left, and its advice downloads them', async () => {
    const { out, err } =
      await user.does(`id=$(${S} -- sh -c '[ -e ${outside}/began ] && exit; echo row >> rows; touch ${outside}/began; ${until('never')}')
      ${until('began')}; populi cancel $id 2>&1; populi wait -q $(populi retry $id); ls`)
    expect(out).not.toMatch(/^rows$/m)
    const advice = /lacks the files .*; `(.*)`/.exec(err)?.[1]
    expect(await user.out(`${advice} >/dev/null; cat rows`)).toBe('row')
  })

  describe('a training with checkpoints and a log is cancelled', () => {
    /** A file's time can be a tick behind the clock, so the handler waits before it saves. */
    const cancelled = (exitCode: number, options = '') => {
      write(
        'train.sh',
        `trap 'sleep 0.1; touch ck/last; exit ${exitCode}' TERM
        mkdir -p ck; step=$(($(cat ck/last || echo 0) + 1)); echo $step >> log
        echo $step > ck/last; touch ${outside}/began; ${until('go')}`,
      )
      return `id=$(${S} ${options} --checkpoint ck -- sh train.sh); ${until('began')}
        populi cancel $id >&2; touch ${outside}/go`
    }

    it.each(['', '--array 1-1'])(
      'after exit code 1, the next submission continues its log %s',
      async (options) => {
        const { out, err } = await user.does(`${cancelled(1, options)}; xargs < log
        populi wait -q $(${S} --checkpoint ck -- sh train.sh); xargs < log; ls | xargs`)
        expect(out.trim()).toBe('1\n1 2\nck log train.sh')
        expect(err).not.toContain('lacks')
      },
    )

    it.each(['', '--array 1-1'])('after exit code 143, a retry continues its log %s', async (options) => {
      const { out } = await user.does(`${cancelled(143, options)}; ls | xargs
        populi wait -q $(populi retry $id); xargs < log; ls | xargs; populi files $id --delete >&2 || :`)
      expect(out.trim()).toBe('ck log train.sh\n1 2\nck log train.sh')
    })

    it('a retry starts afresh when the checkpoints and the log were deleted', async () => {
      const out = await user.out(`${cancelled(143)}; rm ck/* log
        populi wait -q $(populi retry $id); xargs < log; populi files $id --delete >&2`)
      expect(out).toBe('1')
    })
  })

  it('a command writes into an empty folder that git ignores, also after that was emptied again', async () => {
    const out = await user.out(`echo out > .gitignore; mkdir out
      populi wait -q $(${S} -- touch out/a); ls out; rm out/a
      populi wait -q $(${S} -- sh -c 'touch out/b; ls out > seen'); cat seen; ls out`)
    expect(out).toBe('a\nb\nb')
  })

  it('a database that was also fetched while it was open has all rows, and a deleted file is gone', async () => {
    write(
      'serve.py',
      `import os, sqlite3
db = sqlite3.connect("db", isolation_level=None)
db.executescript("pragma journal_mode=wal; create table t (n); insert into t values (1)")
os.system("touch lock ${outside}/began; ${until('go')}; rm lock")
db.execute("insert into t values (2)")
db.close()`,
    )
    const { out } = await user.does(`id=$(${S} -- python3 serve.py); ${until('began')}
      until [ -e db-wal ]; do populi files $id --get >&2; done; touch ${outside}/go; populi wait $id >&2
      python3 -c 'import sqlite3; print(*sqlite3.connect("db").execute("select n from t"))'`)
    expect(out.trim()).toBe('(1,) (2,)')
    expect(await user.out('ls')).toBe('db\nserve.py')
  })

  it('a late result displaces that of a later command, also if that has the old content', async () => {
    const out =
      await user.out(`echo A > out; id=$(${S} -- sh -c 'touch ${outside}/began; ${until('go')}; echo B > out')
      ${until('began')}; populi run --files --on attic -- sh -c 'echo A > out'
      touch ${outside}/go; populi wait -q $id; populi files $id --restore >&2; cat out out.from-*`)
    expect(out).toBe('B\nA')
  })

  it('a task says that it lacks the files of a task in --after that a reboot has ended', async () => {
    const id = await user.out(`id=$(${S} -- sh -c 'touch part ${outside}/began; ${until('never')}')
      ${until('began')}; ${S} --after $id:any -- ls`)
    await mesh.get('attic').end('SIGKILL')
    await mesh.get('attic').up()
    expect((await user.does(`populi wait ${id}`)).err).toMatch(/lacks the files that task \d+ has left/)
  })

  it('a journal stays with its own version of a database that was also opened at home', async () => {
    write(
      'serve.py',
      `import os, sqlite3
db = sqlite3.connect("db", isolation_level=None)
db.executescript("pragma journal_mode=wal; create table t (n); insert into t values (1)")
os.system("touch ${outside}/began; ${until('go')}")
db.execute("insert into t values (2)")
os._exit(0)`,
    )
    write(
      'rows.py',
      'import sqlite3, sys\ndb = sqlite3.connect(sys.argv[1])\nprint(*db.execute("select n from t"))\ndb.close()',
    )
    const out = await user.out(`id=$(${S} -- python3 serve.py); ${until('began')}
      until [ -e db-wal ]; do populi files $id --get >&2 || :; done; python3 rows.py db
      touch ${outside}/go; populi wait -q $id; python3 rows.py db; python3 rows.py db.from-*[0-9]`)
    expect(out.split('\n')).toEqual(['(1,)', '(1,)', '(1,) (2,)'])
  })

  it('a retry names an ignored result that it leaves out after an edit', async () => {
    const { err } = await user.does(`echo db > .gitignore; id=$(${S} -- sh -c 'echo row >> db')
      populi wait -q $id; echo edited > db; populi wait -q $(populi retry $id)`)
    expect(err).toMatch(/not uploaded.*: db;/)
  })

  it('results that go into a replaced folder are announced', async () => {
    const { err } =
      await user.does(`mkdir work; cd work; id=$(${S} -- sh -c 'touch ${outside}/began; ${until('go')}; touch out')
      ${until('began')}; cd ..; mv work old; mkdir work; populi tasks; touch ${outside}/go; populi wait $id`)
    expect(err).toContain('the folder was replaced after the submission')
  })

  it('E5: members at the same time have one SQLite file with --shared-folder, which a collision names once', async () => {
    write(
      'add.py',
      'import sqlite3, os, sys\nwith sqlite3.connect(sys.argv[1], timeout=600) as db:\n db.execute("create table if not exists t (n)")\n db.execute("insert into t values (?)", [os.getpid()])',
    )
    const { err } = await user.does(
      `populi wait $(${S} --array 1-3%3 -- sh -c '${meet(3)}; python3 add.py own.db')`,
    )
    expect(err.match(/--shared-folder/g)).toHaveLength(1)
    write('populi.project.toml', `setup = "mkdir .cache"`)
    const out =
      await user.out(`populi wait -q $(${S} --shared-folder --array 1-20%8 -- sh -c '${meet(8)}; python3 add.py one.db')
      ls one*; python3 -c 'import sqlite3; print(*sqlite3.connect("one.db").execute("select count(*) from t"))'`)
    expect(out).toBe('one.db\n(20,)')
  })

  it.for(['crash', 'reboot'])(
    'short members in a shared copy lose no result in a %s of their worker',
    NIGHTLY,
    async (fault) => {
      const attic = mesh.get('attic')
      const script = `n=$POPULI_ARRAY_INDEX; echo $n > out-$n; touch ${outside}/$n; [ $n -lt 40 ] || ${until('go')}`
      const id = await user.out(
        `${S} --shared-folder --retries 2 --array 1-40%2 -- sh -c '${script}'; ${until('10')}`,
      )
      await (fault === 'crash' ? attic.crash() : attic.end('SIGKILL'))
      await attic.up()
      const out = await user.out(`touch ${outside}/go; populi wait -q ${id} && cat out-* | sort -n`)
      expect(out).toBe(await user.out('seq 40'))
    },
  )

  it('`wait` names a member that has written twice into a shared copy', NIGHTLY, async () => {
    const script = `echo $POPULI_ARRAY_INDEX >> rows; [ $POPULI_ARRAY_INDEX = 1 ] || ! mkdir ${outside}/once`
    const { err } = await user.does(
      `populi wait $(${S} --shared-folder --name rows-${keeper} --retries 1 --array 1-2 -- sh -c '${script}')`,
    )
    expect(await user.out('sort rows | xargs')).toBe('1 2 2')
    expect(err.match(/\S+ was restarted/g)).toEqual([`rows-${keeper}[2] was restarted`])
  })

  it('`wait` names the members that a reboot has restarted in a shared copy', NIGHTLY, async () => {
    const script = `n=$POPULI_ARRAY_INDEX; echo $n >> rows; touch ${outside}/$n; ${until('go')}`
    const id = await user.out(`${S} --shared-folder --retries 1 --array 1-2%2 -- sh -c '${script}'`)
    await user.does(`${until('1')}; ${until('2')}`)
    for (const index of [1, 2]) await user.until(`populi task --json ${Number(id) + index}`, /"starts": ?1/)
    await mesh.get('attic').end('SIGKILL')
    await mesh.get('attic').up()
    const { err } = await user.does(`touch ${outside}/go; populi wait ${id}`)
    expect(err.match(/was restarted/g)).toHaveLength(2)
  })

  it('E9, E10, E15: the files of a running member and of a cancelled array can be fetched, and `cancel` says how', async () => {
    const id = await user.out(
      `${S} --name tr-${keeper} --array 1-2%2 -- sh -c 'echo made | tee out-$POPULI_ARRAY_INDEX; ${until('never')}'`,
    )
    for (const index of [1, 2]) await user.until(`populi logs 'tr-${keeper}[${index}]'`, 'made')
    expect(await user.out(`populi files 'tr-${keeper}[1]' --get > /dev/null; ls`)).toBe('out-1')
    const hint = `populi files ${id} --get`
    expect((await user.does(`populi cancel ${id}`)).err).toContain(hint)
    expect(await user.out(`populi task ${id}`)).toContain(hint)
    await user.until('populi doctor', hint)
    expect(await user.out(`${hint} > /dev/null; ls`)).toBe('out-1\nout-2')
    expect(await user.out(`populi task ${id}`)).not.toContain(hint)
  })

  it('E11: after a reboot, members with checkpoints go on with their other files, and `wait` names the restart', async () => {
    write(
      'job.sh',
      `n=$POPULI_ARRAY_INDEX; [ -e ${outside}/go ] && step=after || step=before
      echo $n $step | tee -a own-$n.csv >> all.csv; touch ${outside}/$n; ${until('go')}`,
    )
    const id = await user.out(
      `echo 0 > all.csv; ${S} --array 1-2%2 --checkpoint runs -- sh job.sh; ${until('1')}; ${until('2')}`,
    )
    for (const index of [1, 2]) await user.until(`populi task --json ${Number(id) + index}`, /"starts": ?1/)
    await mesh.get('attic').end('SIGKILL')
    await user.until(`pgrep -fx 'sh job.sh' | wc -l`, /^0$/)
    writeFileSync(join(outside, 'go'), '')
    await mesh.get('attic').up()
    expect((await user.does(`populi wait ${id}`)).err).toContain('was restarted on attic')
    expect(await user.out('xargs < own-1.csv; sort all.csv | xargs')).toBe(
      '1 before 1 after\n0 1 after 1 before 2 after 2 before',
    )
  })

  it('a step in a subfolder gets the results of one in the folder above, or `submit` says that it does not', async () => {
    const { out, err } =
      await user.does(`mkdir sub; echo old > sub/file; one=$(${S} -- sh -c '${until('go')}; echo new > sub/file')
      cd sub; two=$(${S} --after $one -- cat file); touch ${outside}/go; populi logs -f $two`)

    expect(out).toBe(keeper === 'here' ? 'new' : 'old')
    expect(err).toContain(keeper === 'here' ? 'when its turn comes' : 'lacks the results of task')
  })

  it('with --follow-edits, a later step takes the folder of its turn', async () => {
    const out =
      await user.out(`${busy()}; echo old > config; id=$(${S} --follow-edits --after $busy -- cat config)
      echo new > config; populi wait -q $(${S} -- true); touch ${outside}/go; populi logs -f $id`)
    expect(out).toBe('new')
  })
})

describe('3 real nodes', () => {
  it('E12: an interrupted setup leaves nothing, and a whole one does not run again for a deleted file', async () => {
    write('populi.project.toml', 'setup = "sh sync.sh"')
    write(
      'sync.sh',
      `[ -d .venv ] && exit; mkdir .venv; touch .venv/pyvenv.cfg ${outside}/begun; ${until('go')}; echo whole > .venv/package`,
    )
    await user.does(
      `touch notes; id=$(populi submit --on attic -- true); ${until('begun')}; populi cancel $id; touch ${outside}/go`,
    )
    expect(await user.out('R cat .venv/package')).toBe('whole')
    expect((await user.does('rm notes; R true')).err).not.toContain('setup:')
  })

  it('a setup runs again when that of another machine has replaced its files', async () => {
    write('populi.project.toml', 'setup = "cp src gen"\nsetup-when = ["src"]')

    expect(
      await user.out(
        'echo 1 > src; R cat gen; echo 2 > src; populi run --on nas -- cat gen; echo 1 > src; R cat gen',
      ),
    ).toBe('1\n2\n1')
  })

  it('E14, E17: a name in NFD and an absolute path get a warning', async () => {
    write('cafe\u0301.txt', '')
    const { err } = await user.does('touch job.sh; R sh $PWD/job.sh')
    expect(err).toMatch(/NFD.*cafe\u0301\.txt/)
    expect(err).toContain('with `--same-path` it is the copy')
  })

  it.skipIf(!existsSync(SNAKEMAKE))('E17: the recipe for Snakemake in the manual works', async () => {
    const manual = readFileSync(new URL('../../docs/guides/files.md', import.meta.url), 'utf8')
    write('Snakefile', /```python\n(rule all.*?)```/s.exec(manual)?.[1] ?? '')
    const { out, err } =
      await user.does(`printf '.snakemake\\nraw\\nsorted\\n' > .gitignore; mkdir raw; seq 2 -1 1 > raw/a.txt; seq 4 -1 3 > raw/b.txt
      ${SNAKEMAKE} --cores 8 >&2; cat sorted/* | xargs`)
    expect(out).toBe('1 2 3 4')
    expect(err).toMatch(/running on (attic|nas)|downloaded: sorted/)
  })

  it('E1: two sweeps of PyTorch on two branches, with the lid closed, give the numbers that they give at home', {
    ...nightlyIf(existsSync(TORCH)),
    timeout: 600_000,
  }, async () => {
    write(
      'net.py',
      'import torch\ndef make(): return torch.nn.Sequential(torch.nn.Linear(4, 8), torch.nn.ReLU(), torch.nn.Linear(8, 1))\ndef loss(model):\n x = torch.linspace(-1, 1, 256).reshape(64, 4)\n return (model(x) - x.sum(1, True).sin()).square().mean()\n',
    )
    write(
      'train.py',
      `import os, net, torch
seed = int(os.environ["POPULI_ARRAY_INDEX"]); torch.manual_seed(seed); model = net.make()
optimizer = torch.optim.SGD(model.parameters(), 0.05)
for _ in range(50): optimizer.zero_grad(); net.loss(model).backward(); optimizer.step()
os.makedirs("runs", exist_ok=True); torch.save(model.state_dict(), f"runs/{seed}.pt")
print(model[1], seed, net.loss(model).item(), file=open("results.csv", "a"))`,
    )
    write(
      'evaluate.py',
      `import net, torch
for seed in 1, 2, 3:
  model = net.make(); model.load_state_dict(torch.load(f"runs/{seed}.pt"))
  print("evaluated", model[1], seed, net.loss(model).item(), file=open("results.csv", "a"))`,
    )
    const S = 'populi submit --files --keeper nas --no-environment'
    const ids = await user.out(`echo runs > .gitignore; git init -qb main; git add .; git commit -qm baseline
      git checkout -qb idea; sed -i s/ReLU/Tanh/ net.py; git commit -qam idea; echo header > results.csv; cp -a . ../home
      busy=$(${S} -- sh -c '${until('go')}')
      for branch in main idea; do
        git checkout -q $branch; ${S} --after $(${S} --after $busy --array 1-3 -- ${TORCH} train.py) -- ${TORCH} evaluate.py
      done`)
    await user.until('populi tasks | grep -c "handed over"', /^0$/)
    const openLid = closeLid(mesh.get('laptop'))
    writeFileSync(join(outside, 'go'), '')
    await mesh.get('nas').cli(['wait', ...ids.split('\n')])
    openLid()
    const atHome = await user.out(`cd ../home; for branch in main idea; do git checkout -q $branch
      for n in 1 2 3; do POPULI_ARRAY_INDEX=$n ${TORCH} train.py; done; ${TORCH} evaluate.py; done; sort results.csv`)
    expect(atHome.split('\n')).toHaveLength(13)
    expect(await user.out(`populi wait -q ${ids.replace('\n', ' ')}; sort results.csv`)).toBe(atHome)
  })

  it('E16: a task that was submitted while all others were out of reach is handed over when they return', async () => {
    const others = [mesh.get('nas'), mesh.get('attic')]
    for (const node of others) await node.end('SIGKILL')
    for (const { name } of others)
      await untilAllSee([mesh.get('laptop')], name, { status: expect.not.stringMatching('alive') })
    const id = await user.out(`echo old > config; populi cancel $(populi submit --on attic -- true) >&2
      populi submit --files --on attic --array 1-2%1 -- sh -c '${until('go')}; cat config >> out'; echo new > config`)
    for (const node of others) await node.up()
    // Both have new ports, and find each other only through the laptop.
    await untilConnected(mesh.nodes)
    await untilTask(mesh.get('laptop'), `${Number(id) + 1}`, { state: 'running' })
    const openLid = closeLid(mesh.get('laptop'))
    writeFileSync(join(outside, 'go'), '')
    await mesh.get('nas').cli(['wait', id])
    openLid()
    expect(await user.out(`populi wait -q ${id}; cat out`)).toBe('old\nold')
  })
})
