/** How a command finds the paths outside its folder, on a worker that is a plain account with another home folder. */
import { basename, dirname } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { canRunLaptopAndDesk, LaptopAndDesk } from './support/laptop-and-desk.ts'
import type { UserShell } from './support/user-shell.ts'

const RUN = 'populi run --on desk --files'
const SUBMIT = 'populi submit --on desk --files'
/** The project lies directly in the user's home folder. */
const AT_HOME = 'export HOME=$(dirname $PWD);'
const MAKE =
  'import os, sys; out = os.path.expanduser(sys.argv[1]); os.makedirs(out); open(out + "/r", "w").write("made")'
const SAVE =
  'import os, sys; out = os.path.expanduser(sys.argv[1]); open(out + ".tmp", "w").write("saved"); os.replace(out + ".tmp", out)'
const PYTHON = '/usr/bin/python3'

describe.runIf(canRunLaptopAndDesk()).each(['allowed', 'forbidden'] as const)(
  '2 real nodes, user namespaces %s',
  (namespaces) => {
    const mayMount = namespaces === 'allowed'
    let mesh: LaptopAndDesk
    let user: UserShell

    const open = (): void => {
      user = mesh.openShell({ MAKE, SAVE, POPULI_INPUTS: 'git' })
    }
    const does = (script: string) => user.does(`${AT_HOME} ${script}`)
    const out = async (script: string) => (await does(script)).out
    const listWorkerHome = (): string => mesh.account.sh('ls')

    beforeAll(async () => {
      mesh = new LaptopAndDesk(namespaces)
      await mesh.start()
    })
    afterAll(() => mesh.end())

    it('I2: arguments, `sh -c`, variables and `../x` in a script lead to the files of home', async () => {
      open()
      const before = listWorkerHome()
      const { out, err } =
        await does(`mkdir ~/'my data' ~/shared; echo 1 >~/'my data'/a; echo 2 >~/b.txt; echo 3 >~/shared/c
        echo 'cat ../shared/c' >read.sh
        ${RUN} --with ~/'my data' -- cat ~/'my data'/a
        ${RUN} --with ~/b.txt --with ../shared --env B=$HOME/b.txt -- sh -c 'cat ~/b.txt "$HOME/shared"/* "$B" ../b.txt; sh read.sh'`)
      expect([out, err, listWorkerHome()]).toEqual(['1\n2\n3\n2\n2\n3', '', before])
    })

    it('I12: outputs that do not exist yet are downloaded, and nothing else is', async () => {
      open()
      const before = listWorkerHome()
      const { err } =
        await does(`echo "$MAKE" >make.py; echo "$SAVE" >save.py; echo '${PYTHON} make.py ../runs' >run.sh
        ${RUN} --with ~/out -- ${PYTHON} make.py ~/out
        ${RUN} --with ~/deep/er -- ${PYTHON} make.py '~/deep/er'
        ${RUN} --with ../runs -- sh run.sh
        ${RUN} --with ~/model.pt -- ${PYTHON} save.py '~/model.pt'
        ${RUN} --with ~/unused --with ../also/unused -- true ~/unused`)
      expect(await out('cd ..; grep -r . out deep runs model.pt; ls -A . project')).toBe(
        'out/r:made\ndeep/er/r:made\nruns/r:made\nmodel.pt:saved\n.:\nbin\ndeep\nmodel.pt\nout\nproject\nruns\n\nproject:\nmake.py\nrun.sh\nsave.py',
      )
      expect([err.replace(/^populi: 1 file .* downloaded: .*\n/gm, ''), listWorkerHome()]).toEqual([
        '',
        before,
      ])
    })

    it('a file that is renamed onto an input is downloaded', async () => {
      open()
      await does(`echo "$SAVE" >save.py; echo old >~/a.pt; echo old >~/b.pt; echo '${PYTHON} save.py ../b.pt' >run.sh
        ${RUN} --with ~/a.pt -- ${PYTHON} save.py '~/a.pt'; ${RUN} --with ~/b.pt -- sh run.sh`)
      expect(await out('cat ~/a.pt ~/b.pt')).toBe('savedsaved')
    })

    it("the worker's own path serves if home lacks it, and home's wins otherwise", async () => {
      open()
      mesh.account.sh('mkdir corpus; echo worker >corpus/a')
      const read = `${RUN} --with ~/corpus -- sh -c 'cat ~/corpus/a'`
      expect(await does(read)).toMatchObject({
        out: 'worker',
        err: expect.stringMatching(/desk has .*corpus itself/),
      })
      expect(await does(`mkdir ~/corpus; echo home >~/corpus/a; ${read}`)).toMatchObject({
        out: 'home',
        err: '',
      })
      expect(await out(`${RUN} --with ~/corpus/a -- sh -c 'cat ~/corpus/a'`)).toBe('home')
      expect(mesh.account.sh('cat corpus/a; rm -r corpus')).toBe('worker\n')
    })

    it('I6: a variable with the path of the folder leads into the copy, and an exported one needs no mount', async () => {
      open()
      const print = `sh -c 'cat "\${LIB#*:}/a"; echo "\${POPULI_FOLDER:+mounted}"'`
      const { out, err } = await does(`mkdir lib; echo 1 >lib/a; export LIB=/opt/none:$PWD/lib
        ${RUN} --inputs project -- ${print}; ${RUN} --inputs project --no-same-path -- ${print}; ${RUN} --env LIB=$LIB -- ${print}`)
      expect([out, err]).toEqual([`1\n\n1\n\n1${mayMount ? '\nmounted' : ''}`, ''])
    })

    it('I11: what a command writes elsewhere on the worker is named, with the command that fetches it', async () => {
      open()
      mesh.account.sh('mkdir read; echo 1 >read/a')
      await does(`echo 'out: ~/left' >conf.yaml
        echo 'cat ~/read/a >/dev/null; mkdir -p ~/.state ~/my_cache ~/$(cut -d/ -f2 conf.yaml); echo 1 | tee ~/.state/a ~/my_cache/a ~/$(cut -d/ -f2 conf.yaml)/a' >run.sh`)
      const { err } = await does(`${RUN} -- sh run.sh`)
      expect(err.trim().split('\n')).toEqual([
        expect.stringContaining(`${mesh.account.home}/.state stays on desk`),
        expect.stringContaining(`${mesh.account.home}/left stays on desk`),
      ])
      expect(await out(`${/`(populi cp .*left .*)`/.exec(err)?.[1]} >&2; cat left/a`)).toBe('1')
      mesh.account.sh('rm -r read left my_cache .state')
    })

    it.each([
      [
        'a file that a script sources',
        `echo '. ./settings; sh -c "$WRITE"' >run.sh`,
        'settings',
        'sh run.sh',
      ],
      [
        'a file beside a script in a folder',
        `mkdir jobs; echo 'HERE=$(dirname $0); . $HERE/site.local; sh -c "$WRITE"' >jobs/run`,
        'jobs/site.local',
        'sh jobs/run',
      ],
      [
        'the config of a script that gets many small files',
        `touch $(seq -f part%g 20); echo '. ./conf.sh; sh -c "$WRITE"' >run.sh`,
        'conf.sh',
        'sh run.sh part*',
      ],
      [
        'the last of forty configs',
        `for n in $(seq 40); do touch c$n.sh; echo ". ./c$n.sh"; done >run.sh; echo 'sh -c "$WRITE"' >>run.sh`,
        'c40.sh',
        'sh run.sh',
      ],
      [
        'a long file of an unknown kind',
        `seq -f 'V%g=1' 9000 >settings; echo '. ./settings; sh -c "$WRITE"' >run.sh`,
        'settings',
        'sh run.sh',
      ],
      ['a Makefile', `printf 'all:\\n\\tsh -c "$$WRITE"\\n' >Makefile`, 'Makefile', 'make -s'],
    ])('an output is named whose path stands only in %s', async (_, layout, file, command) => {
      open()
      const { err } = await does(`${layout}; echo "export OUT=${mesh.account.home}/left" >>${file}
        ${RUN} --env 'WRITE=echo 1 >$OUT' -- ${command}`)
      expect(mesh.account.sh('cat left; rm left')).toBe('1\n')
      expect(err).toContain(`${mesh.account.home}/left stays on desk`)
    })

    it('outputs are named of which the command has only the start', async () => {
      open()
      const { home } = mesh.account
      const { err } = await does(
        `${RUN} -- sh -c 'for n in 1; do echo 1 >${home}/loop_$n.txt; done; echo 1 | split - ${home}/part_'`,
      )
      mesh.account.sh('rm loop_1.txt part_aa')
      for (const name of ['loop_1.txt', 'part_aa']) expect(err).toContain(`${home}/${name} stays on desk`)
    })

    it('an output is named that a script writes after it has gone to the home folder', async () => {
      open()
      const { err } = await does(`printf 'cd\\necho 1 >left\\n' >run.sh; ${RUN} -- sh run.sh`)
      const [, path] = /(\S+\/left) stays on desk/.exec(err) ?? []
      expect(mesh.account.sh(`cat ${path}; rm ${path}`)).toBe('1\n')
    })

    it('an array says that it has more outputs than it names', async () => {
      open()
      const stem = basename(mesh.folder)
      const { err } = await does(
        `${RUN} --array 1-12 --env STEM=${stem} -- sh -c 'echo 1 >/var/tmp/$STEM-$POPULI_ARRAY_INDEX'`,
      )
      mesh.account.sh(`rm /var/tmp/${stem}-*`)
      expect(err).toMatch(new RegExp(`/var/tmp/${stem}-\\d+ stays on desk`))
      expect(err).toContain('further outputs')
    })

    it('the outputs in a list of data are named, and many in one folder by that folder', async () => {
      open()
      const { home } = mesh.account
      mesh.account.sh('mkdir many a b c d')
      const { err } =
        await does(`seq -f '${home}/many/%g' 3000 >outputs.txt; printf '${home}/%s/one\\n' a b c d >>outputs.txt
        ${RUN} --verbose -- sh -c 'while read -r out; do echo 1 >"$out"; done <outputs.txt'`)
      mesh.account.sh('rm -r many a b c d')
      const named = Array.from(err.matchAll(/(\S+) stays on desk/g), ([, path = '']) =>
        path.slice(home.length),
      )
      expect(named.sort()).toEqual(['/a/one', '/b/one', '/c/one', '/d/one', '/many'])
    })

    it('concurrent tasks have their own versions, also in `exec` after a restart of the node', async () => {
      open()
      const before = listWorkerHome()
      const submit = (text: string) =>
        out(`mkdir -p ~/data; echo ${text} | tee ~/data/a >~/b.txt
          ${SUBMIT} --with ~/data --with ~/b.txt --with ~/out${text} --env DATA=$HOME/data -- sh -c "echo up; $WAIT; mkdir ~/out${text}; cat ~/data/a ~/b.txt >~/out${text}/r"`)
      const ids = [await submit('1'), await submit('2')]
      for (const id of ids) await user.until(`populi logs ${id}`, 'up')

      await mesh.desk.crash()
      await mesh.desk.up()

      await user.until(`populi exec ${ids[0]} -- sh -c 'cat $DATA/a ~/b.txt'`, '1\n1')
      expect(await out(`touch $GATE; populi wait -q ${ids.join(' ')}; cat ~/out1/r ~/out2/r`)).toBe(
        '1\n1\n2\n2',
      )
      expect(listWorkerHome()).toBe(before)
    })

    it('a large folder is a data set at its own path, and what a command adds to it is downloaded', async () => {
      open()
      const before = listWorkerHome()
      const run = `${RUN} --inputs all -- sh -c`
      const { out, err } =
        await does(`mkdir ~/big; (cd ~/big; seq 5001 | xargs touch; echo 1 >a); echo 'cat ../big/a' >read.sh
        ${run} 'cat ~/big/a; sh read.sh; echo 2 >~/big/index'; cat ~/big/index
        ${run} 'cat ~/big/index; rm -f ~/big/a'; cat ~/big/a; populi files --on desk >&2`)
      expect([out, listWorkerHome()]).toEqual(['1\n1\n2\n2\n1', before])
      expect(err).toContain(`the command deleted ${dirname(user.folder)}/big/a`)
      expect(err).not.toContain('.populi-outside')
    })

    it('the members of a shared copy write to one output', async () => {
      open()
      const before = listWorkerHome()
      await does(`echo 'mkdir -p ../runs; cat ../a.txt >../runs/$POPULI_ARRAY_INDEX' >run.sh; echo 1 >../a.txt
        ${RUN} --shared-folder --array 1-3 --at-once 2 --with ../runs --with ../a.txt -- sh run.sh`)
      expect([await out('cat ../runs/*; ls -A . ..'), listWorkerHome()]).toEqual([
        '1\n1\n1\n.:\nrun.sh\n\n..:\na.txt\nbin\nproject\nruns',
        before,
      ])
    })

    const IN_SCRIPT = `mkdir ~/data; echo 1 >~/data/a; echo 2 >~/b.txt
      echo "cat ~/data/a $HOME/data/a ~/b.txt ~/project/c; mkdir -p ~/out; echo 4 >~/out/r; echo 5 >~/m.pt; find . -type f | sort" >run.sh; echo 3 >c`

    if (mayMount)
      it('I2: a script finds absolute paths and `~`, and a walk of the project finds only the project', async () => {
        open()
        const before = listWorkerHome()
        expect(
          await out(
            `${IN_SCRIPT}; ${RUN} --inputs all --with ~/out --with ~/m.pt -- sh run.sh; cat ~/out/r ~/m.pt`,
          ),
        ).toBe('1\n1\n2\n3\n./c\n./run.sh\n4\n5')
        expect(listWorkerHome()).toBe(before)
      })

    it('a path that only the program knows is mounted, or else a notice says so', async () => {
      open()
      const { out, err } = await does(`mkdir -p ~/x; echo 1 >~/x/a; mkdir -p a/b; cd a/b
        ${RUN} --with ~/x -- sh -c 'cd; cat x/a 2>/dev/null || true'`)
      expect([out, err]).toEqual(mayMount ? ['1', ''] : ['', expect.stringContaining('/x under that name')])
    })

    it('a path that a script names is refused at once without a mount', async () => {
      open()
      await does(IN_SCRIPT)
      for (const on of ['--on desk']) {
        const { code, err } = await user.type(
          `${AT_HOME} populi run ${on} --inputs all -- ${mayMount ? 'sudo ' : ''}sh run.sh`,
        )
        expect([code, err]).toEqual([
          4,
          expect.stringMatching(mayMount ? /sudo does not work/ : /allow user namespaces/),
        ])
        expect(err).toContain(`${dirname(user.folder)}/data`)
        expect(err).toContain('--inputs ask')
      }
    })
  },
)
