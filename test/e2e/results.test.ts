/** What a command has made is not lost, and its folder behaves as at home (docs/guides/files.md), with real nodes and as a user types it. */
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest'
import { TestMesh } from './support/mesh.ts'
import { UserShell } from './support/user-shell.ts'

const homes = mkdtempSync(join(tmpdir(), 'populi-homes-'))
let mesh: TestMesh
let user: UserShell

beforeAll(async () => {
  mesh = await TestMesh.form(['desk', 'attic'], (name) => {
    mkdirSync(join(homes, name))
    return { HOME: join(homes, name), XDG_CONFIG_HOME: '', POPULI_LEASE_TTL_MS: '30000' }
  })
})

beforeEach(() => {
  user = new UserShell(mesh.get('desk'), { HOME: join(homes, 'desk'), ATTIC: join(homes, 'attic') })
})

afterAll(async () => {
  await mesh?.end()
  rmSync(homes, { recursive: true, force: true })
})

/** Submits a script that goes on after it has printed `made`. */
async function running(options: string, script: string): Promise<string> {
  const id = await user.out(
    `populi submit --on attic ${options} -- sh -c '${script}; echo made; exec sleep 3000'`,
  )
  await user.until(`populi logs ${id}`, 'made')
  return id
}

async function restartAttic(signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
  await mesh.get('attic').end(signal)
  await mesh.get('attic').up()
}

describe('2 nodes: nothing is lost', () => {
  it('R1: a command sees the ignored results of the one before it', async () => {
    const script =
      'echo runs/ >.gitignore; for d in mon tue; do R sh -c "mkdir -p runs; echo $d >>runs/log"; done'
    expect(await user.out(`${script}; cat runs/*`)).toBe('mon\ntue')
  })

  it('R1, R18: an array keeps the rows of all members, and --verbose says that they are merged', async () => {
    const { out, err } = await user.does(`echo head >rows.csv
      id=$(populi submit --on attic --files --array 1-4 -- sh -c 'echo $POPULI_ARRAY_INDEX >>rows.csv
        touch $HOME/member$POPULI_ARRAY_INDEX; until [ -e $HOME/member1 -a -e $HOME/member2 ]; do sleep 0.05; done')
      populi wait --verbose $id >/dev/null; populi logs $id >&2; cat rows.csv | grep -v head | sort -u`)
    expect(out).toBe('1\n2\n3\n4')
    expect(err).toContain('merged in rows.csv')
  })

  it.each(['SIGTERM', 'SIGKILL'] as const)(
    'R2: files can be fetched after %s of the worker and another command',
    async (signal) => {
      const id = await running('--files', 'echo day >nb.ipynb')
      await restartAttic(signal)
      expect((await user.type(`populi wait ${id}`)).err).toContain(
        `\`populi files ${id} --get\` downloads the results`,
      )
      expect(await user.out(`R true; populi files ${id} --get >/dev/null; cat nb.ipynb`)).toBe('day')
    },
  )

  it('R3, R4: checkpoints travel beside an open log, deletions follow, and `retry` begins with them', async () => {
    const id = await running(
      '--checkpoint runs',
      `cat runs/v0/ckpt/* && exit; mkdir -p runs/v0/ckpt; exec 3>>runs/v0/events; echo 1 >runs/v0/ckpt/e1; touch -d -1hour runs/v0/ckpt/e1
       (until [ -e next ]; do echo step >&3; sleep 0.1; done; rm runs/v0/ckpt/e1; echo 2 >e2; touch -d -1hour e2; mv e2 runs/v0/ckpt) & true`,
    )
    await user.until(`populi task ${id}`, /checkpoint +runs\/v0\/ckpt\/e1, fetched/)
    await user.does(`touch ../next; populi cp ../next ${id}:`)
    await user.until(`populi task ${id}`, /checkpoint +runs\/v0\/ckpt\/e2, fetched/)
    await mesh.get('attic').end('SIGKILL')
    try {
      const { err } = await user.type(`populi cancel --force ${id}; populi wait ${id}`)
      expect(err).toContain('downloaded as of its last checkpoint: runs/v0/events, runs/v0/ckpt/e2')
      expect(await user.out('ls runs/v0/ckpt')).toBe('e2')
    } finally {
      await mesh.get('attic').up()
    }
    expect(await user.out(`id=$(populi retry ${id}); populi wait -q $id; populi logs $id`)).toBe('2')
  })

  it('R5: a result takes the name of an ignored file, which can be restored', async () => {
    const { out, err } = await user.does(
      `echo score.txt >.gitignore; printf 0.95 >score.txt; R sh -c 'printf 0.9 >score.txt'; ls; cat score.txt; echo
      populi files last --restore >&2; cat score.txt`,
    )
    expect(out).toMatch(/^score\.txt\n0\.9\n0\.95$/m)
    expect(out).not.toContain('.from-')
    expect(err).toMatch(/--restore` brings them back, for 30 days: score\.txt$/m)
  })

  it('R6: what a command saves after Ctrl-C comes home', async () => {
    const { out } = await user.does(`set -m
      R sh -c 'trap "echo saved >model; exit" INT; echo ready; while :; do sleep 0.05; done' >../out &
      until grep -qs ready ../out; do sleep 0.05; done; kill -INT $!; wait $! || true; cat model`)
    expect(out).toBe('saved')
  })

  it('R7: cp refuses a target that means something else to scp, and names what it skips', async () => {
    const { code, err } =
      await user.type(`mkdir -p pkg/pkg; echo outer >pkg/README; echo inner >pkg/pkg/README
      ln -s /nowhere pkg/dangling; populi cp pkg attic:; populi cp pkg/pkg attic:pkg`)
    expect([code, await user.out('cat $ATTIC/pkg/README')]).toEqual([2, 'outer'])
    expect(err).toMatch(/not uploaded: .*dangling[\s\S]*is not known as an earlier copy/)
    expect(await user.out('R ln -s pkg/README only; readlink only')).toBe('pkg/README')
  })

  it('the files of a running task can be read, written and fetched', async () => {
    const id = await running('--files', 'mkdir runs; echo 0.5 >runs/loss.csv')
    await user.does(`populi cp ${id}:runs/loss.csv ../; echo stop >../order; populi cp ../order ${id}:`)
    expect(await user.out(`populi files ${id} --get >/dev/null; cat ../loss.csv runs/loss.csv order`)).toBe(
      '0.5\n0.5\nstop',
    )
    await user.does(
      `populi exec ${id} -- sh -c 'echo 0.1 >runs/loss.csv'; populi cancel ${id}; populi files ${id} --get`,
    )
    expect(await user.out('cat runs/*')).toBe('0.1')
  })
})

describe('2 nodes: cp from a task', () => {
  it('a file that was copied to its own place is replaced by the result', async () => {
    const id = await running('--files', 'mkdir runs; echo 0.9 | tee runs/loss >score')
    await user.does(
      `populi cp ${id}:runs ${id}:score .; populi exec ${id} -- sh -c 'echo 0.1 | tee runs/loss >score'`,
    )
    expect(await user.out(`populi cancel ${id} >&2; populi files ${id} --get >&2; cat runs/* score*`)).toBe(
      '0.1\n0.1',
    )
    expect((await user.does(`populi files ${id} --get`)).err).toContain('that was before this command')
  })

  it('what it has written beside its folder is named, and the files of a later command are not taken for its own', async () => {
    const { err } = await user.does(
      `mkdir sub; touch populi.project.toml; cd sub; R sh -c 'echo first | tee model >../../out'`,
    )
    const [, hint, id] = /`(populi cp (\d+):\S+ \.)` fetches it/.exec(err) ?? []
    expect(await user.out(`${hint}; cat out`)).toBe('first')
    const later = await user.type(`cd sub; R sh -c 'echo second >model'; populi cp ${id}:model m`)
    expect([later.code, later.err]).toEqual([
      3,
      expect.stringContaining('a later command has used that copy'),
    ])
  })
})

describe('2 nodes: daily use', () => {
  it('R8: the log of the command may lie in its folder', async () => {
    await user.does('R echo hi >run.log 2>&1; R echo hi 2>&1 | tee train.log')
    await user.does('populi submit --on attic --files -- true >job.id; populi wait $(cat job.id)')
    expect(await user.out('grep -cx hi run.log train.log')).toBe('run.log:1\ntrain.log:1')
  })

  it('R9: a task that waits runs with the folder as it was at its submission', async () => {
    const blocker = await running('--session one', 'true')
    const script = `echo old >a; echo old >b; id=$(populi submit --on attic --session one --files -- cat a b)
      echo newer >a; rm b; populi cancel ${blocker} >&2; populi wait -q $id; populi logs $id; cat a`
    expect(await user.out(script)).toBe('old\nold\nnewer')
  })

  it('R10: what a setup has made in an ignored place is there each time', async () => {
    const script = `mkdir data; touch data/keep; echo 'data/*.bin' >.gitignore; echo 'setup = "echo w >data/w.bin"' >populi.project.toml`
    expect(await user.out(`${script}; for i in 1 2 3; do R cat data/w.bin; done`)).toBe('w\nw\nw')
  })

  it('R11: caches and kept paths stay where they were built, and can be fetched', async () => {
    await user.does(`mkdir build; echo mine >build/n; echo 'keep = ["build"]' >populi.project.toml`)
    const build = `populi run --verbose --on attic --files -- sh -c 'mkdir -p target build; touch target/CACHEDIR.TAG; echo x | tee -a target/n >>build/n; cat target/n build/n | wc -l'`
    const { out, err } = await user.does(`${build} 2>/dev/null; ${build}; ls . build; cat build/n`)
    expect(out).toBe('2\n4\n.:\nbuild\npopuli.project.toml\n\nbuild:\nn\nmine')
    const [, id] = /attic keeps .*target.* for the next command; `populi cp (\d+):PATH/.exec(err) ?? []
    expect(await user.out(`populi cp ${id}:target/n ..; cat ../n`)).toBe('x\nx')
  })

  it('R12: git sees the repository that went along, and no other', async () => {
    const commit = await user.out(
      'git init -q; touch a; git add a; git commit -qm a; git tag v1; git rev-parse HEAD',
    )
    await user.does(`git init -q ${mesh.get('attic').dataDir}`)
    expect((await user.type('R git rev-parse --git-dir')).err).toContain('not a git repository')
    expect(await user.out('populi run --on attic --with .git -- git describe --tags --dirty')).toBe('v1')
    const { out, err } = await user.does(
      `echo new >a; populi run --verbose --on attic --files -- sh -c 'echo $POPULI_GIT_COMMIT $POPULI_GIT_DIRTY; ls -A'`,
    )
    expect(out).toBe(`${commit} 1\na`)
    expect(await user.out(`populi task ${/task (\d+)/.exec(err)?.[1]}`)).toContain(
      `${commit}, with uncommitted changes`,
    )
  })

  it('R13: each step of a pipeline has the ignored data of the one before it', async () => {
    const script = `printf 'data/\\nout/\\n' >.gitignore
      data=$(populi submit --on attic --files --retries 3 -- sh -c 'mkdir data; echo rows >data/set')
      runs=$(populi submit --with data --after $data --array 1-2 -- sh -c 'mkdir -p out; cp data/set out/$POPULI_ARRAY_INDEX')
      report=$(populi submit --on desk --files --after $runs:any -- cat data/set out/1 out/2)
      populi wait -q $report; populi logs $report`
    expect(await user.out(script)).toBe('rows\nrows\nrows')
  })

  it('R14, R25: what git tracks goes along, what it ignores stays, and the hints work', async () => {
    const { out, err } =
      await user.does(`mkdir -p ~/.config/git test; echo .env >~/.config/git/ignore; git init -q
      touch .env test/kept.out test/made.out; echo '*.out' >.gitignore; git add -f test/kept.out; R find . -type f | sort`)
    expect(out).toBe('./.gitignore\n./test/kept.out')
    const hints = Array.from(err.matchAll(/`(--with [^`]+)`/g), ([, hint]) => hint).join(' ')
    expect(await user.out(`populi run --on attic ${hints} -- ls .env test/made.out`)).toBe(
      '.env\ntest/made.out',
    )
  })

  it('R15: --with wins, and what stays behind is named', async () => {
    const { out, err } =
      await user.does(`echo m >model.from-step-1000.pt; mkdir ../disk; echo d >../disk/set; ln -s ../disk data
      populi run --verbose --on attic --with model.from-step-1000.pt --with data -- sh -c 'cat model.* data/set; mkdir .cache; touch .cache/r'`)
    expect(out).toBe('m\nd')
    expect(err).toContain('attic keeps .cache')
  })

  it('R16: a deleted package is gone, also if it has a cache', async () => {
    const script = `mkdir old; touch old/a.py; R sh -c 'mkdir old/__pycache__; touch old/__pycache__/a.pyc'; rm -r old; R ls; ls`
    expect(await user.out(script)).toBe('')
  })

  it('R17: cp sends only the change, and takes several sources', async () => {
    const { out, err } = await user.does(`mkdir big; head -c 20000000 /dev/urandom >big/a; touch big/b c d
      populi cp big attic:; printf ab >>big/a; populi cp --json big attic: | tail -1; populi cp big c d attic:; cmp big/a $ATTIC/big/a; ls $ATTIC/[cd] >&2`)
    expect(JSON.parse(out)).toMatchObject({ files: 1, unchanged: 1 })
    expect(JSON.parse(out).bytes).toBeLessThan(2_000_000)
    expect(err).toContain('2 files on attic are up to date')
  })

  it('R19: results come home beside one that is too deep, and its copy can be deleted', async () => {
    const deep = `for (let i = 0; i < 2100; i++) { fs.mkdirSync("d"); process.chdir("d") }; fs.writeFileSync("f", "")`
    const { out, err } = await user.does(
      `R sh -c 'echo 1 >ok; "$0" -e "$1"' ${process.execPath} '${deep}'; cat ok`,
    )
    expect(out).toBe('1')
    expect(err).toContain('stays on attic: its folders are nested too deeply')
    expect(await user.out('populi files --on attic --delete >&2; populi files --on attic')).not.toContain(
      'folder project',
    )
  })
})

describe('2 nodes: the receiver decides where a file lands', () => {
  it('R21: no result is written through a link that a result has made', async () => {
    await user.does(
      `git init -q; R sh -c 'ln -s .git/hooks h; echo 1 >x'; R sh -c 'rm h; mkdir h; echo evil >h/post-commit'`,
    )
    expect(await user.out('ls .git/hooks | grep -v sample || true; cat h.from-*/post-commit')).toBe('evil')
  })

  it('R22: files that steer populi arrive beside the originals, and are named', async () => {
    const { out, err } = await user.does(`echo .env >.populiignore
      R sh -c 'echo "!.env" >>.populiignore; echo "on = \\"desk\\"" >populi.project.toml; seq 9999 | tee a b c >d'
      cat .populiignore; test ! -e populi.project.toml`)
    expect(out).toBe('.env')
    for (const name of ['.populiignore', 'populi.project.toml'])
      expect(err).toContain(`${name} is a configuration file of populi or git`)
  })

  it('R24: private files stay private', async () => {
    const script = `echo k >key; chmod 600 key; populi cp key attic:; R sh -c 'umask 077; echo r >result; cat key >>key.2'
      stat -c %a $ATTIC/key result; R stat -c %a key`
    expect(await user.out(script)).toBe('600\n600\n600')
  })

  it('R26: the data directory of a node never goes along', async () => {
    expect(await user.out(`mkdir node; cp ${mesh.get('desk').dataDir}/identity.* node; touch a; R ls`)).toBe(
      'a',
    )
  })
})
