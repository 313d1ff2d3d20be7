/** Types the commands of the READMEs in bootstrap/examples on real nodes. Only the ports differ, and the GPU driver is the fake one. */
import { execFileSync } from 'node:child_process'
import { cpSync, existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished } from 'vitest'
import { findFreePort } from '../../src/net/index.ts'
import { compiler, FakeDriver } from '../gpu/fake-nvml/fake-driver.ts'
import { untilConnected, untilTask } from './support/conditions.ts'
import { TestMesh } from './support/mesh.ts'
import { UserShell } from './support/user-shell.ts'
import { isInstalled } from './support/window.ts'

const ROOT = join(import.meta.dirname, '../..')
const TORCH_BIN = join(ROOT, 'node_modules/.cache/torch/bin')
/** Results are equal to the last bit only with the same number of threads. */
const PYTHON_ENV = { PATH: `${TORCH_BIN}:${process.env['PATH']}`, OMP_NUM_THREADS: '1' }
/** PyTorch and Jupyter need more than a minute to start on a busy machine. */
const SLOW_START = { timeout: 300_000, interval: 500 }

const hasTools =
  compiler !== undefined &&
  existsSync(join(TORCH_BIN, 'jupyter-lab')) &&
  ['espeak-ng', 'sox'].every(isInstalled)
if (!hasTools)
  process.stderr.write(
    'The examples are skipped: install gcc, espeak-ng and sox, and type bootstrap/testbeds/torch/install.sh --examples\n',
  )

describe.runIf(hasTools)('2 real nodes', { timeout: 900_000 }, () => {
  let folder: string
  let mesh: TestMesh
  let user: UserShell

  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), 'populi-examples-'))
    const driver = FakeDriver.buildIn(folder)
    writeFileSync(join(folder, 'jupyter_server_config.json'), '{"ServerApp": {"allow_root": true}}')
    // Tasks inherit the environment of their node, which includes the settings for pip and Hugging Face of this process.
    mesh = await TestMesh.form(['laptop', 'desk'], (name) => ({
      POPULI_LEASE_TTL_MS: '120000',
      ...(name === 'desk' && {
        ...PYTHON_ENV,
        POPULI_COMMANDS_NICE: '0',
        POPULI_NVML_LIBRARY: driver.library,
        FAKE_NVML_SCENARIO: driver.scenario,
        PYTHONPATH: join(ROOT, 'bootstrap/testbeds/torch/pause'),
        HF_HOME: join(ROOT, 'node_modules/.cache/huggingface'),
        JUPYTER_CONFIG_DIR: folder,
        JUPYTER_DATA_DIR: folder,
      }),
    }))
  })
  afterAll(async () => {
    await mesh?.end()
    rmSync(folder, { recursive: true, force: true, maxRetries: 10 })
  })
  beforeEach(async () => {
    user = new UserShell(mesh.get('laptop'), PYTHON_ENV)
    await untilConnected(mesh.nodes)
  })

  const read = (path: string) => readFileSync(join(user.folder, path), 'utf8')
  const populi = (...args: string[]) => mesh.get('laptop').cli(args)

  /** Copies an example without the results of earlier runs, and returns the blocks of commands in its README. */
  function copyExample(name: string, blockCount: number): string[] {
    const cwd = join(ROOT, 'bootstrap/examples', name)
    const files = execFileSync('git', ['ls-files'], { cwd, encoding: 'utf8' })
    for (const file of files.trim().split('\n')) cpSync(join(cwd, file), join(user.folder, file))
    const blocks = read('README.md').match(/(?<=^```sh\n).*?(?=\n```)/gms) ?? []
    expect(blocks).toHaveLength(blockCount)
    return blocks
  }

  it('a sweep whose worker shuts down resumes, and has the results of a local run', async () => {
    const [submit = '', follow = ''] = copyExample('sweep', 3)
    const local = await user.out(`cp -r . ../local; cd ../local
      printf '0.001\\n0.01\\n0.1\\n' | xargs -P 3 -n 1 python3 train.py | grep -o 'val_loss [0-9.]* val_acc [0-9.]*' | sort`)
    expect(local.match(/val_loss/g)).toHaveLength(3)

    await user.does(submit)
    await expect.poll(() => populi('logs', 'sweep[2]'), SLOW_START).toContain('step 400:')
    await mesh.get('desk').end('SIGTERM')
    await mesh.get('desk').up()

    const output = await user.out(follow)
    expect(output).toContain('resuming after step 400')
    for (const line of local.split('\n')) expect(output).toContain(line)
    const { tasks } = JSON.parse(await user.out('populi best sweep --by val_loss --json'))
    expect(tasks[0].value).toBe(Number(local.split(' ')[1]))
    await user.does('diff <(ls checkpoints) <(ls ../local/checkpoints)')
  })

  it('the best member of two sweeps from deleted branches gives the same weights again', async () => {
    const [submit = '', , questions = ''] = copyExample('sweep', 3)
    const sweep = (branch: string, edit: string) =>
      user.out(`git checkout -qfb ${branch} main; sed -i '${edit}' train.py
        id=$(${submit.split('\n')[0]?.replace('--name', '--keeper desk --name')}); populi wait -q $id; echo $id`)
    await user.does(
      `printf 'checkpoints\nkept\n' > .gitignore; git init -qb main; git add .; git commit -qm first`,
    )
    const first = await sweep('narrow', 's/64/16/g; s/^STEPS = .*/STEPS = 200/')
    await user.does('mv checkpoints kept')
    const second = await sweep('short', 's/^STEPS = .*/STEPS = 300/')
    await user.does('git checkout -qf main; git branch -D narrow short')

    const answers = await user.out(`${questions}; populi wait -q last; populi diff ${first} ${second}`)
    expect(answers).toMatch(/branch +short.*GPU|GPU.*branch +short/s)
    expect(answers).toMatch(/-STEPS = 300\n\+STEPS = 1000.*-STEPS = 200\n.*\+STEPS = 300/s)
    const [best] = JSON.parse(await user.out(`populi best ${first} --json`)).tasks
    const again = await user.out(
      `id=$(populi retry --same-code ${best.taskId}); populi wait -q $id; populi files $id --to ../again >&2; ls ../again/checkpoints`,
    )
    await user.does(`cmp kept/${again} ../again/checkpoints/${again}`)
    expect(await user.out(`populi task --made kept/${again}`)).toContain(best.taskId)
  })

  it('transcripts have the spoken words, also of a long stereo recording at 44.1 kHz', async () => {
    const [record = '', transcribe = ''] = copyExample('transcribe', 2)
    await user.does(record)
    // Only the right channel has speech, and the second sentence begins after more than 30 seconds.
    await user.does(`cd recordings
      sox -R '|sox thanks.wav -p pad 0 29' 'voice mail.wav' -r 44100 -b 16 "Anna's talk.flac" remix 0 1`)

    await user.does(transcribe)
    const names = readdirSync(join(user.folder, 'transcripts'))
    expect(Object.fromEntries(names.map((name) => [name, read(`transcripts/${name}`)]))).toEqual({
      'thanks.wav.txt': expect.stringMatching(/thank you very much/i),
      'voice mail.wav.txt': expect.stringMatching(/call me tomorrow morning/i),
      "Anna's talk.flac.txt": expect.stringMatching(/thank you very much.*tomorrow morning/i),
    })
  })

  it('Jupyter answers through the forward, keeps its token secret, restarts, and its notebooks are downloaded', async () => {
    const [start = '', connect = '', download = '', stop = ''] = copyExample('jupyter', 4)
    const [localPort, remotePort] = await Promise.all([findFreePort(), findFreePort()])
    const id = await user.out(start.replace('8888', `${remotePort}`))
    await expect.poll(() => user.out('populi logs lab 2>&1'), SLOW_START).toContain('is running at')
    const [, ...args] = connect.replace('8800:8888', `${localPort}:${remotePort}`).split(' ')
    const forward = mesh.get('laptop').start(args)
    onTestFinished(() => void forward.kill())

    const token = read('.env').trim().replace('JUPYTER_TOKEN=', '')
    const request = async (path: string, init: RequestInit = {}) => {
      const headers = { authorization: `token ${token}` }
      const response = await fetch(`http://localhost:${localPort}/${path}`, { headers, ...init })
      return { status: response.status, text: await response.text() }
    }
    const cells = [{ cell_type: 'markdown', metadata: {}, source: ['saved on desk'] }]
    const content = { cells, metadata: {}, nbformat: 4, nbformat_minor: 4 }
    const save = (name: string) =>
      request(`api/contents/${name}`, { method: 'PUT', body: JSON.stringify({ type: 'notebook', content }) })

    await expect
      .poll(() => request('lab'))
      .toEqual({ status: 200, text: expect.stringContaining('static/lab/main') })
    expect(await request('api/contents', { headers: {} })).toMatchObject({ status: 403 })
    expect(await user.out('ps -eww -o args; populi logs lab 2>&1; populi task --json lab')).not.toContain(
      token,
    )
    await save('first.ipynb')
    await user.does(download)
    expect(JSON.parse(read('first.ipynb'))).toEqual(content)

    await save('second.ipynb')
    await request('api/shutdown', { method: 'POST' })
    await untilTask(mesh.get('laptop'), id, { starts: 2 })
    await expect.poll(() => request('api/contents/second.ipynb'), SLOW_START).toMatchObject({ status: 200 })
    await user.does(stop)
    expect(JSON.parse(read('second.ipynb'))).toEqual(content)
  })
})
