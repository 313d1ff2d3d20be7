/** `--same-path`, with a worker that is a plain account. `test/projects` has real tools. */
import { rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { canRunLaptopAndDesk, LaptopAndDesk } from './support/laptop-and-desk.ts'

const RUN = 'populi run --on desk --files'
const SUBMIT = 'populi submit --on desk --files'
/** What `cmake -B build` leaves. */
const CONFIGURE = 'mkdir -p build; echo "CMAKE_HOME_DIRECTORY:INTERNAL=$PWD" >build/CMakeCache.txt'
const BUILD = 'cat "$(cut -d= -f2 build/CMakeCache.txt)/main.c"'

describe.runIf(canRunLaptopAndDesk()).each(['allowed', 'forbidden'] as const)(
  '2 real nodes, user namespaces %s',
  (namespaces) => {
    const mayMount = namespaces === 'allowed'
    let mesh: LaptopAndDesk

    beforeAll(async () => {
      mesh = new LaptopAndDesk(namespaces)
      await mesh.start()
    })
    afterAll(() => mesh.end())

    it.each(['at home too', 'only on the worker'])(
      'J2: a build that is configured %s gets the sources of its task',
      async (where) => {
        const user = mesh.openShell({ CONFIGURE, BUILD })
        await user.does(
          `echo old >main.c; echo build >.gitignore; ${where === 'at home too' ? CONFIGURE : ':'}`,
        )
        await user.does(`${RUN} -- sh -c "$CONFIGURE"`)
        const holder = await user.out(`${SUBMIT} -- sh -c "$WAIT; $BUILD"`)
        await user.until(`populi explain ${holder}`, 'runs on desk')

        const second = await user.out(`echo new >main.c; ${SUBMIT} -- sh -c "$BUILD"`)

        await user.until(
          `populi explain ${second}`,
          mayMount ? 'has completed' : 'has to wait for the copy of its folder',
        )
        await user.does(`touch $GATE; populi wait ${holder} ${second}`)
        expect(await user.out(`populi logs ${holder}; populi logs ${second}; ls build`)).toBe(
          'old\nnew\nCMakeCache.txt',
        )
        if (where === 'at home too') expect(await user.out(BUILD)).toBe('new')
      },
    )

    it('tasks that name one SQLite database take turns, and a waiting one can be cancelled', async () => {
      const user = mesh.openShell({
        ADD: 'import sqlite3, sys; db = sqlite3.connect(sys.argv[1][10:], isolation_level=None); db.execute("create table if not exists t (x)"); db.execute("insert into t values (1)"); print(*db.execute("select count(*) from t").fetchone())',
      })
      const add = '/usr/bin/python3 -c "$ADD" sqlite:///a.db'
      await user.does(add)
      const ids = [await user.out(`${SUBMIT} --env ADD="$ADD" -- sh -c "$WAIT;"'${add}'`)]
      await user.until(`populi explain ${ids[0]}`, 'runs on desk')
      for (const _ of [1, 2]) {
        ids.push(await user.out(`${SUBMIT} -- ${add}`))
        await user.until(`populi explain ${ids.at(-1)}`, 'uses the same SQLite database')
      }

      await user.does(`populi cancel ${ids[1]}; touch $GATE; populi wait ${ids[0]} ${ids[2]}`)

      expect(await user.out(`${add}; ls`)).toBe('4\na.db')
    })

    it('sudo works, also in a folder that would rather have its path', async () => {
      const sudoers = `/etc/sudoers.d/${mesh.account.name}`
      writeFileSync(sudoers, `${mesh.account.name} ALL=NOPASSWD: /usr/bin/id\n`, { mode: 0o440 })
      onTestFinished(() => rmSync(sudoers))
      const user = mesh.openShell()
      expect(
        await user.out(`${RUN} -- sudo id -u; echo mlflow >requirements.txt; ${RUN} -- sudo id -u`),
      ).toBe('0\n0')
    })

    it('F4: a path that only a result names gets a mount if there is one, and costs no wait and no sudo', async () => {
      const sudoers = `/etc/sudoers.d/${mesh.account.name}`
      writeFileSync(sudoers, `${mesh.account.name} ALL=NOPASSWD: /usr/bin/id\n`, { mode: 0o440 })
      onTestFinished(() => rmSync(sudoers))
      const user = mesh.openShell()
      const remember = `${RUN} -- sh -c 'echo $PWD/seed >cache'`
      const { err } = await user.does(
        `echo old >seed; echo 'sh inner.sh' >outer.sh; echo 'sudo id -u' >inner.sh; ${remember}; ${remember}`,
      )
      expect(err.match(/cache names the copy of this folder on desk.*--same-path/g)).toHaveLength(1)
      const holder = await user.out(`${SUBMIT} -- sh -c "$WAIT"`)
      await user.until(`populi explain ${holder}`, 'runs on desk')

      const out = await user.out(
        `echo new >seed; ${RUN} -- sh -c 'cat $(cat cache)'; ${RUN} -- sh outer.sh; touch $GATE`,
      )

      expect(out).toBe(mayMount ? 'new\n0' : 'old\n0')
    })

    if (!mayMount)
      it('F5: --same-path is refused at once, `doctor` has the cure, and a comment refuses nothing', async () => {
        const user = mesh.openShell()
        const cure = expect.stringContaining('allow user namespaces for bubblewrap')
        for (const verb of ['run', 'submit']) {
          const { code, err } = await user.type(`populi ${verb} --on desk --same-path -- true`)
          expect([code, err]).toEqual([4, cure])
        }
        expect((await user.type('populi doctor --test desk')).out).toEqual(cure)
        expect(await user.out(`echo 'print(1) # try mlflow' >a.py; ${RUN} -- /usr/bin/python3 a.py`)).toBe(
          '1',
        )
      })

    if (mayMount) {
      it('a command that measures coverage starts at the path of home', async () => {
        const user = mesh.openShell()
        expect(await user.out(`${RUN} -- sh -c pwd --cov`)).toBe(user.folder)
      })

      it('J4: a command that names the folder by its absolute path finds it, unless the project says no', async () => {
        const user = mesh.openShell()
        expect(await user.out(`echo 7 >model; ${RUN} -- cp $PWD/model $PWD/copy; cat copy`)).toBe('7')
        const refused = await user.type(
          `echo 'same-path = false' >populi.project.toml; ${RUN} -- cat $PWD/model`,
        )
        expect(refused.code).toBe(1)
      })

      it('the setup, a subfolder and `exec` see the same path, and nothing can be written beside it', async () => {
        const user = mesh.openShell()
        await user.does(`mkdir sub; printf 'same-path = true\\nsetup = "pwd >at"\\n' >populi.project.toml`)
        const id = await user.out(`cd sub; ${SUBMIT} -- sh -c "! touch ../../x && /bin/pwd && $WAIT"`)
        await user.until(`populi logs ${id}`, `${user.folder}/sub`)
        expect(
          await user.out(`populi exec ${id} -- /bin/pwd; touch $GATE; populi wait -q ${id}; cat at`),
        ).toBe(`${user.folder}/sub\n${user.folder}`)
      })

      it('a cancelled command has its time to save, and its exit code counts', async () => {
        const user = mesh.openShell()
        const script = 'trap "sleep 0.5; echo 1 >saved; exit 3" TERM; echo up; while :; do sleep 0.1; done'
        const id = await user.out(`${SUBMIT} --same-path --grace 60s -- sh -c '${script}'`)
        await user.until(`populi logs ${id}`, 'up')
        expect(await user.out(`populi cancel ${id} >&2; populi files ${id} --get >&2; cat saved`)).toBe('1')
      })

      it('F6: a folder that is entered through a link has both its paths', async () => {
        const script = `ln -s $PWD ../link; cd ../link
          ${RUN} --same-path --env OUT=$PWD/out -- sh -c "mkdir \\$OUT; echo 1 >\\$OUT/a; echo 2 >$(pwd -P)/out/b"`
        expect(await mesh.openShell().out(`${script}; cat out/*`)).toBe('1\n2')
      })

      it('F7: ssh accepts the files that its configuration includes, also through a link and nested', async () => {
        const { name } = mesh.account
        const [link, outer, inner] = [
          `/etc/ssh/ssh_config.d/${name}.conf`,
          `/etc/ssh/${name}.outer`,
          `/etc/ssh/${name}.inner`,
        ]
        onTestFinished(() => {
          for (const path of [link, outer, inner]) rmSync(path)
        })
        writeFileSync(inner, `Host ${name}\n  Port 2222\n`)
        writeFileSync(outer, `Include "${name}.in*"\n`)
        symlinkSync(outer, link)
        expect(await mesh.openShell().out(`${RUN} --same-path -- ssh -G ${name}`)).toContain('port 2222')
      })
    }
  },
)
