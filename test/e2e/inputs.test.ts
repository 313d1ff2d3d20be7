/** A command finds what it finds at home. The worker is a plain account that cannot enter the user's folders. */
import { existsSync, mkdirSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { untilConnected } from './support/conditions.ts'
import { canRunLaptopAndDesk, LaptopAndDesk } from './support/laptop-and-desk.ts'
import type { UserShell } from './support/user-shell.ts'
import { isInstalled, TestWindow } from './support/window.ts'

const RUN = 'populi run --on desk --files'
const REPOSITORY = 'git init -q; export HOME=$(dirname "$PWD")'

describe.runIf(canRunLaptopAndDesk())('2 real nodes', () => {
  let mesh: LaptopAndDesk

  beforeAll(async () => {
    mesh = await new LaptopAndDesk('allowed').start()
  })
  afterAll(() => mesh.end())

  /** Runs the scripts in a new repository, which lies in the user's home folder. */
  async function openProject(layout: string): Promise<UserShell['type'] & { folder: string }> {
    const user = mesh.openShell({ PATH: '/usr/bin:/bin' })
    await user.does(`${REPOSITORY}; ${layout}`)
    const type = (script: string) => user.type(`export HOME=$(dirname "$PWD"); ${script}`)
    return Object.assign(type, { folder: user.folder })
  }

  const IGNORED = `printf 'conf/local.yaml\\ndata\\n' >.gitignore; mkdir conf data; echo lr >conf/local.yaml; echo 1 >data/a`
  it.each([
    [
      'ignored files',
      `${IGNORED}; echo 'cat conf/local.yaml data/* 2>&1; true' >t.sh`,
      '',
      'sh t.sh',
      'conf/local.yaml',
    ],
    ['a typed path', 'mkdir -p ~/sets/x; echo 1 >~/sets/x/a', '', 'cat ~/sets/x/a', '~/sets/x/a'],
    [
      'a path in a config',
      `mkdir ../sets; echo 1 >../sets/a; echo 'path: ../sets' >c.yaml`,
      '',
      `sh -c 'cat $(cut -d" " -f2 c.yaml)/a'`,
      '~/sets',
    ],
    [
      'a path that the program expands',
      `mkdir ~/data; echo 1 >~/data/a; echo 'import os; print(os.listdir(os.path.join(os.path.expanduser("~"), "data")))' >t.py`,
      '',
      'python3 t.py',
      '~/data',
    ],
    [
      'the rest of the repository',
      `mkdir src input; echo 1 >input/a; echo 'cat ../input/a' >src/t.sh`,
      'cd src;',
      'sh t.sh',
      '~/project/input/a',
    ],
    [
      'a generated module and a link to a file',
      `echo version.py >.gitignore; echo V=1 >version.py; mkdir ../shared; echo M=2 >../shared/m.py; ln -s ../shared/m.py
       printf 'import version\\nimport m\\nprint(version.V, m.M)' >t.py`,
      '',
      'python3 -B t.py',
      'version.py, m.py',
    ],
    [
      'a link in an ignored folder',
      `echo data >.gitignore; mkdir data ~/coco; echo 1 >~/coco/a; echo 2 >data/b; ln -s ~/coco data/coco; echo 'cat data/coco/a data/b' >t.sh`,
      '',
      'sh t.sh',
      'data/coco',
    ],
    [
      'exported variables',
      `mkdir lib; echo X=1 >lib/h.py; printf 'import os, h\\nprint(h.X, os.environ.get("LR"))' >t.py`,
      'export LR=0.5 PYTHONPATH=/usr/share/none:$PWD/lib;',
      'python3 -B t.py',
      '$LR',
    ],
    [
      'a folder that a variable names',
      `mkdir ~/sets; echo 1 >~/sets/a; echo 'cat $ROOT/a' >t.sh`,
      'export ROOT=~/sets;',
      'sh t.sh',
      '~/sets',
    ],
    [
      'paths after a script has left its folder',
      `mkdir ~/runs ~/sets; echo 1 >~/runs/a; echo 2 >~/sets/b; printf '(cd ..; cat runs/a)\\ncd\\ncat sets/b\\n' >t.sh`,
      '',
      'sh t.sh',
      '~/runs/a',
    ],
    [
      'a path in a script without an extension',
      `mkdir ~/sets; echo 1 >~/sets/a; printf '#!/usr/bin/env python3\\nimport pathlib\\nprint(len(list((pathlib.Path.home() / "sets").glob("*"))))' >train; chmod +x train`,
      '',
      './train',
      '~/sets',
    ],
    [
      'a path in a hidden file that a job sources',
      `mkdir ~/sets .conf; echo 1 >~/sets/a; echo '. ./.conf/paths; cat $ROOT/a' >job.pbs; echo 'ROOT=~/sets' >.conf/paths`,
      '',
      'bash job.pbs',
      '~/sets',
    ],
    [
      'variables whose names begin like those of a terminal',
      `echo 'echo $TERM_WEIGHT $TEMP' >t.sh`,
      'export TERM_WEIGHT=3 TEMP=0.7 TERM_PROGRAM=a;',
      'sh t.sh',
      '$TERM_WEIGHT',
    ],
    [
      'a large ignored folder',
      `echo data >.gitignore; mkdir data; truncate -s 101M data/a; echo 'wc -c data/a' >t.sh`,
      '',
      'sh t.sh',
      'data',
    ],
    [
      'a large folder outside',
      `mkdir ~/big; truncate -s 101M ~/big/a; echo 'ls ~/big' >t.sh`,
      '',
      'sh t.sh',
      '~/big',
    ],
  ])('%s: named without an answer, and as at home with one', async (_, layout, before, command, name) => {
    const type = await openProject(layout)
    const atHome = await type(`${before} ${command}`)
    expect(atHome.code).toBe(0)

    const unanswered = await type(`${before} ${RUN} -- ${command}`)
    expect(unanswered.out).not.toBe(atHome.out)
    expect(unanswered.err.split('\n').find((line) => line.includes('`--inputs all` passes that'))).toContain(
      name,
    )

    expect(await type(`${before} ${RUN} --inputs all -- ${command}`)).toEqual({ ...atHome, err: '' })
  })

  it('exported functions and options of bash go along, with the paths in the functions that are called', async () => {
    const type = await openProject(`mkdir ~/sets; echo 1 >~/sets/a; echo 'seq 2' >t.sh`)
    const run = (rest: string) =>
      type(
        `bash -c 'show() { cat ~/sets/a; }; seq() { show; }; a::b() { :; }; export -f show seq a::b; set -o pipefail; export SHELLOPTS; ${rest}'`,
      )
    expect((await run(`${RUN} -- bash t.sh`)).err).toContain('the function seq')
    for (const project of ['', 'setup = "true"']) {
      await type(`echo '${project}' >populi.project.toml`)
      expect(
        await run(
          `${RUN} --inputs all -- bash -c "bash t.sh; compgen -A function | wc -l; false | true || echo failed"`,
        ),
      ).toMatchObject({
        code: 0,
        out: '1\n3\nfailed',
      })
    }
  })

  describe.runIf(existsSync('/usr/share/i18n/locales/de_DE'))('the locale', () => {
    const SORT = `touch a B c; echo 'echo [aBc]; ls [aBc] | LANG=C sort | xargs; /usr/bin/printf "%.1f" 2' >t.sh`

    const install = (...names: string[]): string =>
      names
        .map(
          (name) => `localedef --no-archive -i ${name === 'xx_XX' ? 'de_DE' : name} -f UTF-8 ~/${name}.UTF-8`,
        )
        .join('; ')

    it('orders and formats as at home, although the worker has not installed it', async () => {
      const type = await openProject(`${SORT}; ${install('de_DE')}`)
      const german = 'export LOCPATH=~ LANG=de_DE.UTF-8; unset LC_ALL;'
      const atHome = await type(`${german} bash t.sh`)
      expect(atHome.out).toBe('a B c\nB a c\n2,0')
      expect(await type(`${german} ${RUN} --inputs project -- bash t.sh`)).toEqual(atHome)
      expect((await type('populi wait $(populi retry last) >&2; populi logs last')).out).toBe(atHome.out)
      expect((await type(`${german} ${RUN} --inputs project -- env -i LANG=de_DE.UTF-8 true`)).err).toContain(
        'desk lacks the locale de_DE.UTF-8',
      )
      expect((await type(`unset LC_ALL; LANG=fy_DE.UTF-8 ${RUN} --inputs project -- bash t.sh`)).out).toBe(
        'B a c\nB a c\n2.0',
      )
      for (const other of ['--inputs git --', '--inputs project -- LC_ALL=C'])
        expect(await type(`${german} ${RUN} ${other} bash t.sh`)).toMatchObject({
          out: 'B a c\nB a c\n2.0',
          err: '',
        })
    })

    it('that a script names is there too, also for `exec`', async () => {
      const type = await openProject(
        `printf 'z\\nä\\nb\\n' >words; echo 'LC_ALL=sv_SE.UTF-8 sort words; sort words' >t.sh; ${install('de_DE')}`,
      )
      const { out } = await type(`unset LC_ALL; export LOCPATH=~ LANG=de_DE.UTF-8
        id=$(populi submit --on desk --files --inputs project -- sh -c "sh t.sh >own; touch done; $WAIT")
        until populi exec $id -- test -e done; do :; done
        populi exec $id -- sh t.sh | xargs; touch $GATE; populi wait $id >&2; xargs <own`)
      expect(out).toBe('b z ä ä b z\nb z ä ä b z')
    })

    it('that is lacking is named also after a restart of the node', async () => {
      const type = await openProject(install('xx_XX'))
      const { out: task } = await type(`unset LC_ALL; export LOCPATH=~ LANG=xx_XX.UTF-8
        id=$(populi submit --on desk --files --inputs project -- sh -c "$WAIT")
        until populi exec $id -- true; do :; done; echo $id`)
      await mesh.desk.crash()
      await mesh.desk.up()
      await untilConnected([mesh.laptop, mesh.desk])
      expect((await type(`touch $GATE; populi wait ${task} 2>&1`)).out).toContain('desk lacks the locale')
    })

    it('is named after the task if the worker cannot make it, unless that is plain Python', async () => {
      const type = await openProject(`${SORT}; ${install('xx_XX')}`)
      const options = '--on desk --files --inputs project --'
      const lacking = 'unset LC_ALL; export LOCPATH=~ LANG=xx_XX.UTF-8;'
      expect((await type(`${lacking} populi wait $(populi submit ${options} bash t.sh) 2>&1`)).out).toContain(
        'desk lacks the locale xx_XX.UTF-8',
      )
      expect(await type(`${lacking} populi run ${options} python3 -c 'print(6)'`)).toMatchObject({
        out: '6',
        err: '',
      })
    })
  })

  it('a data set is also at its own path, if the project names that', async () => {
    const type = await openProject(
      `mkdir -p ~/sets/x/y; echo 1 >~/sets/x/y/a; echo 'cat x/y/a ~/sets/x/y/a' >t.sh`,
    )
    expect((await type(`${RUN} --dataset ~/sets/x -- sh t.sh`)).err).toMatch(/~\/sets\/x.*--inputs all/)
    expect(await type(`${RUN} --inputs project --dataset ~/sets/x -- sh t.sh`)).toMatchObject({
      code: 0,
      out: '1\n1',
    })
  })

  it('data in a cache of the home folder stays, and is named', async () => {
    const type = await openProject('mkdir -p ~/.cache/set ~/.cache/huggingface; echo 1 >~/.cache/set/a')
    const run = async (options: string) =>
      (await type(`${RUN} --inputs all ${options} -- true ~/.cache/set ~/.cache/huggingface`)).err
    expect(await run('')).toMatch(/^populi: the command does not get ~\/.cache\/set, because [^\n]*\n$/)
    expect(await run('--dataset ~/.cache/set')).toContain('the data set is at ./set')
  })

  it('results in a hidden folder of the worker are named', async () => {
    const type = await openProject(
      `echo 'for one in ~/.local/runs ~/.cache/pip; do mkdir -p $one; date >$one/a; done' >job`,
    )
    const { err } = await type(`${RUN} --inputs all -- sh job`)
    expect(err).toMatch(/^populi: \S+\/.local\/runs stays on desk[^\n]*\n$/)
  })

  it.each([
    ['sh t.sh', `echo 'mkdir -p .cache; [ -e .cache/a ] || cp in .cache/a; cat .cache/a' >t.sh`],
    [
      'make -s',
      `printf 'C := .cache\\nall: $(C)/a; cat $<\\n$(C)/a: ; mkdir -p $(C); cp in $@\\n' >Makefile`,
    ],
    [
      'python3 -B sub.py',
      `echo 'import os; os.system("mkdir -p .cache; [ -e .cache/a ] || cp in .cache/a; cat .cache/a")' >sub.py`,
    ],
    [
      'python3 -B stamp.py',
      `echo 'import os; old = os.path.exists(".cache/done"); os.makedirs(".cache", exist_ok=True); old or open(".cache/done", "w"); print(1)' >stamp.py`,
    ],
    [
      'python3 -B db.py',
      `echo 'import os, sqlite3; os.makedirs(".cache", exist_ok=True); db = sqlite3.connect(".cache/db", isolation_level=None); db.execute("create table if not exists t(a)"); db.execute("insert into t values(1)"); print(1)' >db.py`,
    ],
    [
      'python3 -B t.py',
      `echo 'import lib' >t.py; printf 'import os, shutil\\nos.makedirs(".cache", exist_ok=True)\\nos.path.exists(".cache/a") or shutil.copy("in", ".cache/a")\\nprint(open(".cache/a").read())' >lib.py`,
    ],
  ])('%s is told that it has used the cache of an earlier task', async (command, layout) => {
    const type = await openProject(`${layout}; echo 1 >in`)
    const run = `${RUN} --inputs project -- ${command}`
    expect(await type(run)).toMatchObject({ out: '1', err: '' })
    expect(await type(`echo 2 >in; ${run}`)).toMatchObject({
      out: '1',
      err: expect.stringContaining('desk has .cache itself from an earlier task'),
    })
  })

  it('a shell script is told that it has lacked a file in the cache of home', async () => {
    const type = await openProject(
      `mkdir .cache; echo 7 >.cache/w; echo 'cat .cache/w 2>/dev/null || true' >t.sh`,
    )
    expect((await type(`${RUN} --inputs project -- sh t.sh`)).err).toContain('--with .cache/w')
    const run = async (script: string) => (await type(`${RUN} --inputs project -- sh -c '${script}'`)).err
    expect(await run('C=.cache; cat $C/w 2>/dev/null || true')).toContain('--with .cache')
    expect(await run('rm -rf .cache; true --exclude=.cache')).toBe('')
  })

  it('new files in an uploaded cache are named, with the command that fetches them', async () => {
    const type = await openProject('mkdir .cache; echo 7 >.cache/w')
    expect((await type(`${RUN} --with .cache -- cat .cache/w`)).err).not.toContain('stays on desk')
    const { err } = await type(`${RUN} --with .cache -- sh -c 'echo 8 >.cache/new'`)
    const [, fetch] = /\.cache stays on desk.*`(populi cp .*)`/.exec(err) ?? []
    expect((await type(`${fetch} >&2; cat .cache/new`)).out, err).toBe('8')
  })

  it('the scripts of an environment are not searched for paths', async () => {
    const type = await openProject(
      `mkdir -p ~/sets env/bin; touch ~/sets/a env/pyvenv.cfg; echo 'cat ~/sets/a' >env/bin/activate`,
    )
    expect((await type(`${RUN} --dry-run -- sh -c '. env/bin/activate'`)).out).not.toContain('sets')
    await type('mv env/bin/activate .')
    expect((await type(`${RUN} --dry-run -- sh -c '. ./activate'`)).out).toContain('~/sets/a')
  })

  it('the paths that a pipe gives to --each travel', async () => {
    const type = await openProject(
      'mkdir ~/a ~/b; for i in $(seq 17); do echo $i >~/a/$i; done; echo 18 >~/b/"x y"',
    )
    const { out, err } = await type(
      `ls -d ~/a/* ~/b/* | ${RUN} --inputs project --each - --max-args 9 -- cat | sort -n | tail -n 2`,
    )
    expect(out, err).toBe('17\n18')
  })

  it('a training resumes from an ignored checkpoint, also in a retry', async () => {
    const type = await openProject(
      `echo ckpt >.gitignore; mkdir ckpt; echo 20 >ckpt/step; echo 'read n <ckpt/step; echo $((n + 10)) >ckpt/step' >t.sh`,
    )
    const { out, err } = await type(
      `id=$(populi submit --inputs project --on desk -- sh t.sh); populi wait $id >&2; cat ckpt/step
       echo 50 >ckpt/step; populi wait $(populi retry $id) >&2; cat ckpt/step`,
    )
    expect(out, err).toBe('30\n60')
  })

  it.each([
    ['its script', 'sh t.sh'],
    ['an argument', 'sh t.sh out'],
  ])('a run replaces a larger trial whose folder %s names, also in a retry', async (_, command) => {
    const type = await openProject(
      `echo out >.gitignore; echo 'rm -rf out; mkdir out; for i in $(seq $(cat n)); do echo $i >out/$i; done; cat out/*' >t.sh`,
    )
    const trial = 'rm -rf out; echo 3 >n; sh t.sh; echo 2 >n'
    for (const again of [`${RUN} --inputs project -- ${command}`, 'populi wait $(populi retry last)']) {
      const { code, err } = await type(`${trial}; ${again}`)
      expect([code, err]).toEqual([0, expect.stringMatching(/displaced .*out\/3/)])
      expect((await type('cat out/*')).out).toBe('1\n2')
    }
  })

  it('results arrive at typed paths outside the folder', async () => {
    const type = await openProject(`echo 'for one; do mkdir "$one"; echo 1 >"$one/a"; done' >t.sh`)
    const { out, err } = await type(`${RUN} --inputs project -- sh t.sh ~/out ../runs; cat ~/out/a ../runs/a`)
    expect(out, err).toBe('1\n1')
  })

  it('a cloned project sends nothing from outside without an answer, and never a hidden file', async () => {
    const type = await openProject(
      `mkdir ~/.ssh ~/letters; echo key >~/.ssh/id; echo dear >~/letters/a; ln -s ~/.ssh keys; ln -s ~/.ssh/id id; ln -s ~/letters
       echo 'cat ~/.ssh/id keys/id id ~/letters/a letters/a 2>/dev/null; echo $MY_TOKEN' >t.sh; echo 'inputs = "all"' >populi.project.toml`,
    )
    const run = async (level: string) =>
      (await type(`MY_TOKEN=t0 POPULI_INPUTS=${level} ${RUN} -- sh t.sh`)).out
    expect([await run(''), await run('project'), await run('all')]).toEqual(['', '', 'dear\ndear\nt0'])

    for (const line of ['with = ["id"]', 'with = ["keys"]', 'dataset = ["~/.ssh"]']) {
      const refused = await type(`echo '${line}' >populi.project.toml; ${RUN} -- true`)
      expect(refused, line).toMatchObject({ code: 2, err: expect.stringContaining('only if you type') })
    }
  })

  it('an address of this machine stays, and is named', async () => {
    const type = await openProject(`printf 'try:\\n  import mlflow\\nexcept ImportError: pass' >t.py`)
    const { err } = await type(
      `MLFLOW_TRACKING_URI=http://localhost:5000 ${RUN} --inputs project -- python3 t.py`,
    )
    expect(err).toContain('does not get $MLFLOW_TRACKING_URI, because it has an address of this machine')
  })

  it.runIf(isInstalled('tmux'))('a project file sends a folder from outside after one answer', async () => {
    const type = await openProject(
      `mkdir ~/letters; echo dear >~/letters/a; echo 'dataset = ["../letters"]' >populi.project.toml`,
    )
    const place = join(dirname(type.folder), 'window')
    mkdirSync(place)
    const window = await TestWindow.open(place, 'inputs', mesh.laptop.dataDir)
    onTestFinished(() => window.end())
    const command = `clear; $POPULI run --on desk --inputs git -- cat letters/a; echo end$?`
    await window.enter(`cd ${type.folder}; HOME=$(dirname $PWD)`)
    for (const [answer, shown] of [
      ['n', /only if you type[\s\S]*end2/],
      ['', /dear\nend0/],
    ] as const) {
      await window.enter(command)
      await window.shows(/letters\nMay it\? \[Y\/n\]\s*$/)
      await window.enter(answer)
      await window.shows(shown)
    }
    await window.enter(command.replace('end', 'again'))
    await window.shows(/dear\nagain0/)
  })

  it.runIf(isInstalled('tmux'))(
    'a person presses Enter twice, once, and a script is never asked',
    async () => {
      const type = await openProject(
        `${IGNORED}; mkdir ~/sets; echo 2 >~/sets/b; echo 'echo got $(cat data/a ~/sets/b 2>&1)' >t.sh`,
      )
      onTestFinished(async () => void (await type(`rm -r ${mesh.laptop.dataDir}/inputs`)))
      const place = join(dirname(type.folder), 'window')
      mkdirSync(place)
      const window = await TestWindow.open(place, 'inputs', mesh.laptop.dataDir)
      onTestFinished(() => window.end())
      const command = '$POPULI run --on desk --files -- sh t.sh'
      await window.enter(
        `cd ${type.folder}; HOME=$(dirname $PWD); unset POPULI_INPUTS; sh -c '${command}; echo end$?'`,
      )
      await window.shows(/No such file[\s\S]*end0/)

      await window.enter(`clear; ${command}; echo end$?`)
      await window.shows('May they? [Y/n]')
      await window.press('Enter')
      await window.shows(/1 \[x\] ~\/sets\/b +2 bytes +upload +named in t.sh/)
      await window.press('Enter')
      await window.shows(/got 1 2\nend0/)
      expect(await type(`${RUN} -- sh t.sh`)).toEqual({ code: 0, out: 'got 1 2', err: '' })

      await window.enter(`clear; ${command.replace('--files', '--inputs ask')}; echo end$?`)
      for (const [shown, answer] of [
        ['May they?', ''],
        ['1 [x]', '1'],
        ['1 [ ]', ''],
      ] as const) {
        await window.shows(shown)
        await window.enter(answer)
      }
      await window.shows(/got 1 cat:[\s\S]*end0/)
    },
  )
})
