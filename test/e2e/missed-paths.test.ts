/** A path that Python computes, and that no scan has found, is named after the run. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { canRunLaptopAndDesk, LaptopAndDesk } from './support/laptop-and-desk.ts'

const OPTIONS = '--on desk --files --inputs all'
const RUN = `populi run ${OPTIONS} --`
const START =
  'import glob, os, pickle, shutil, sys\nfrom pathlib import Path\nhere = Path(__file__).resolve().parent\n'

describe.runIf(canRunLaptopAndDesk()).each(['allowed', 'forbidden'] as const)(
  '2 real nodes, user namespaces %s',
  (namespaces) => {
    let mesh: LaptopAndDesk

    beforeAll(async () => {
      mesh = await new LaptopAndDesk(namespaces).start()
    })
    afterAll(() => mesh.end())

    async function openProject(layout: string, code: string) {
      const user = mesh.openShell({ PATH: '/usr/bin:/bin' })
      const type = (script: string) => user.type(`export HOME=$(dirname "$PWD"); ${script}`)
      await type(`git init -q; ${layout}\ncat >t.py <<'END'\n${START}${code}\nEND`)
      return type
    }

    const MODEL = 'mkdir ~/m; echo 1 >~/m/model.pt; echo 2 >~/m/config.json'
    it.each([
      [
        'beside the project',
        'mkdir ../d; echo 1 >../d/a',
        'up = here.parent\nprint(list((up / "d").glob("*")))',
        '',
        '~/d',
      ],
      ['in the home folder', 'echo 1 >~/c1', 'h = Path.home()\nprint(glob.glob(str(h / "c1")))', '', '~/c1'],
      [
        'beside a typed file',
        MODEL,
        'print(Path(sys.argv[1]).with_name("config.json").is_file())',
        '~/m/model.pt',
        '~/m/config.json',
      ],
      ['in a listing', MODEL, 'print(len(os.listdir(os.path.dirname(sys.argv[1]))))', '~/m/model.pt', '~/m'],
      [
        'in a large ignored folder',
        'echo big >.gitignore; mkdir big; truncate -s 1G big/a',
        'try: open("b" + "ig/a")\nexcept OSError: pass',
        '',
        'big/a',
      ],
      [
        'that the command makes anew',
        'mkdir ~/ck; echo 1 >~/ck/e7',
        'h = Path.home()\n(h / "ck").mkdir(exist_ok=True)\nprint(os.listdir(h / "ck"))',
        '',
        '~/ck',
      ],
      [
        'in a cache of the project',
        'mkdir .cache; echo 1 >.cache/a',
        'os.path.exists(".cache/a")',
        '',
        '.cache/a',
      ],
      [
        'of a database',
        'touch ~/study.db',
        'import sqlite3\nh = Path.home()\nsqlite3.connect(h / "study.db")',
        '',
        '~/study.db',
      ],
      [
        'for an import',
        'mkdir ../lib; echo >../lib/a.py',
        'up = here.parent\nsys.path.append(str(up / "lib"))',
        '',
        '~/lib',
      ],
      [
        'with several files',
        'mkdir ../raw; touch ../raw/0 ../raw/1',
        'up = here.parent\nfor n in "01": os.access(up / "raw" / n, os.R_OK)',
        '',
        '~/raw',
      ],
    ])('a path %s is named', async (_, layout, code, words, path) => {
      const { code: exitCode, err } = await (await openProject(layout, code))(
        `${RUN} python3 -B t.py ${words}`,
      )
      expect([exitCode, err]).toEqual([0, expect.stringContaining(`has looked for ${path} and`)])
      expect(err).toContain(`\`--with ${path}\``)
    })

    it("the worker's own file at a computed path is named", async () => {
      const type = await openProject('', 'open(os.sep + sys.argv[1]).read()')
      const { err } = await type(`file=$(dirname $GATE)/a; echo 1 >$file; ${RUN} python3 -B t.py \${file#/}`)
      expect(err).toMatch(/has looked for \S+\/gate-\w+\/a and/)
    })

    it('what neither machine has, and what the command makes, is not named', async () => {
      const type = await openProject(
        'echo "print(7)" >sitecustomize.py',
        `print(os.path.exists("a"), (here.parent / "nowhere").exists(), os.stat in os.supports_fd)
if not os.path.exists("out"): shutil.copy2(__file__, "out")
print(pickle.loads(pickle.dumps(os.stat))(".").st_size > 0, len(sys.path))`,
      )
      const atHome = await type('PYTHONPATH=. python3 -B t.py; rm out')
      expect(await type(`${RUN} PYTHONPATH=. python3 -B t.py`)).toEqual({
        ...atHome,
        err: expect.stringMatching(/^populi: 1 file .* out\n$/),
      })
    })

    if (namespaces === 'allowed')
      it('the placeholder of an output is named if it keeps the command from filling it', async () => {
        const type = await openProject(
          '',
          `for path in map(os.path.expanduser, ["~/fetched", "~/out"]):
    if not os.path.exists(path): os.mkdir(path); open(path + "/a", "w").write("1")
open(os.path.expanduser("~/out/b"), "w").write("1")`,
        )
        expect((await type(`${RUN} python3 -B t.py`)).err).toMatch(
          /lacks \S+fetched, so on desk it was an empty place/,
        )
        const script = `echo '[ -d ~/got ] || { mkdir ~/got; echo 1 >~/got/a; }' >get.sh`
        expect((await type(`${script}; ${RUN} sh get.sh`)).err).toMatch(/lacks \S+got, so on desk/)
      })

    it('a sweep names what its members have missed and left, also in a recorded environment', async () => {
      const type = await openProject(
        `python3 -m venv --without-pip .venv; echo 1 >~/c1; mkdir -p my-packages
         echo 'import os; [os.path.exists("../%d/lib" % n) for n in range(300)]' >my-packages/noisy.py`,
        'sys.path.append("my-packages")\nimport noisy\nh = Path.home()\nos.path.exists(h / "c1")\n(h / "draft").write_text("1")\n(h / "draft").rename(h / ("left-" + sys.argv[1]))',
      )
      const { err } = await type(
        `populi wait $(populi submit ${OPTIONS} --keeper here --grid n=${namespaces} -- .venv/bin/python t.py {n})`,
      )
      expect(err).toContain('has looked for ~/c1')
      expect(err).toContain(`/left-${namespaces} stays on desk`)
    })

    it('a retry names a path that the project has got since', async () => {
      const type = await openProject('mkdir ../a ../b; touch ../a/1 ../b/2; echo "ls ../a" >t.sh', '')
      await type(`${RUN} sh t.sh`)
      const retry = 'populi wait $(populi retry last)'
      expect((await type(retry)).err).not.toContain('does not get')
      expect((await type(`echo "ls ../a ../b; true" >t.sh; ${retry}`)).err).toContain(
        'does not get ~/b, because',
      )
    })

    it('a task gets what its --after has written outside from another folder', async () => {
      const type = await openProject('mkdir ../other', '')
      const { out } = await type(`
        first=$(populi submit ${OPTIONS} --keeper here -- sh -c "$WAIT; mkdir -p $HOME/prep; echo 1 >$HOME/prep/a")
        cd ../other; second=$(populi submit ${OPTIONS} --keeper here --after $first -- cat ~/prep/a)
        touch $GATE; populi wait $second >&2; populi logs $second`)
      expect(out).toBe('1')
    })
  },
)
