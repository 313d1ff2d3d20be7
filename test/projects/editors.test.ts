/** Emacs with TRAMP follows the guide's "Work on a GPU", and Fabric connects. The laptop and the desk have plain accounts of their own. */
import { execFile } from 'node:child_process'
import { chmodSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest'
import { CLI, DemoNode } from '../../bootstrap/testbeds/demo-node.ts'
import { formMesh } from '../../bootstrap/testbeds/form-mesh.ts'
import { TestAccount } from '../e2e/support/accounts.ts'
import { PATIENT } from '../e2e/support/conditions.ts'
import { FakeDriver } from '../gpu/fake-nvml/fake-driver.ts'
import { ROOT } from '../slices.ts'

const GUIDE = readFileSync(join(ROOT, 'docs/guides/ssh.md'), 'utf8')
const [SUBMIT = ''] = /^populi submit --name dev .*/m.exec(GUIDE) ?? []
const [, FOLDER = ''] = /^code --remote \S+ (.*)/m.exec(GUIDE) ?? []

/** Distributions mount `devpts` like this, and some containers do not. */
const WITH_TERMINALS = [
  ...['unshare', '--mount', 'sh', '-c'],
  ...['mount -t devpts -o gid=5,mode=620 devpts /dev/pts && exec "$@"', 'sh'],
]

/** Edits a file, saves a new one that is too large for TRAMP's own connection, and types in a shell. */
const EMACS = String.raw`
(setq make-backup-files nil explicit-shell-file-name "/bin/sh")
(find-file (concat "/scp:dev.populi:" (getenv "FOLDER") "/train.py"))
(goto-char (point-max))
(insert "print('edited')\n")
(save-buffer)
(with-temp-file "large.txt" (insert (make-string 100000 ?x)))
(shell)
(comint-send-string nil "test -t 0 && echo \"<$CUDA_VISIBLE_DEVICES $(python3 train.py | xargs)>\"; exit\n")
(while (get-buffer-process (current-buffer)) (accept-process-output nil 1))
(princ (buffer-string))`

const FABRIC = `
import io, fabric
with fabric.Connection("desk.populi") as desk:
    desk.run("id -un; mkfifo gate; nohup sh -c 'cat gate >passed' >/dev/null 2>&1 </dev/null &", in_stream=False)
with fabric.Connection("dev.populi") as dev:
    dev.put(io.StringIO("uploaded "), "note")
    dev.run("cat note; printf %.3s $CUDA_VISIBLE_DEVICES", pty=True, in_stream=False)`

const folder = mkdtempSync(join(tmpdir(), 'populi-editors-'))
let anna: TestAccount
let service: TestAccount
let laptop: DemoNode
let desk: DemoNode

async function sh(line: string): Promise<string> {
  const [program = '', ...args] = [...anna.prefix, 'sh', '-ec', line]
  const env = { ...anna.env, PATH: `${anna.home}/bin:/usr/bin:/bin`, POPULI_DATA_DIR: laptop.dataDir }
  return (await promisify(execFile)(program, args, { cwd: anna.home, env })).stdout
}

async function startDev(project: string, options = ''): Promise<void> {
  await sh(
    `mkdir ${project}; cd ${project}; echo 'print(1)' >train.py; ${SUBMIT.replace(' -- ', ` ${options} -- `)}`,
  )
  onTestFinished(async () => void (await sh('populi cancel dev || true')))
  await vi.waitFor(() => sh('populi ssh dev true'), PATIENT)
}

beforeAll(async () => {
  chmodSync(folder, 0o755)
  ;[anna, service] = [new TestAccount(folder), new TestAccount(folder)]
  const fake = FakeDriver.buildIn(folder)
  fake.keepsCalls = false
  fake.set([])
  const env = { POPULI_LEASE_TTL_MS: '120000', PATH: '/usr/bin:/bin:/usr/sbin' }
  const gpu = { POPULI_NVML_LIBRARY: fake.library, FAKE_NVML_SCENARIO: fake.scenario }
  const atDesk = [...WITH_TERMINALS, ...service.prefix]
  desk = new DemoNode(service.home, 'desk', { ...env, ...gpu, ...service.env }, undefined, atDesk)
  laptop = new DemoNode(anna.home, 'laptop', { ...env, ...anna.env }, undefined, anna.prefix)
  await formMesh(desk, [laptop], () => undefined)
  anna.sh(
    `mkdir bin; printf '#!/bin/sh\\nexec %s %s "$@"\\n' ${process.execPath} ${CLI} >bin/populi; chmod +x bin/populi`,
  )
  writeFileSync(join(folder, 'edit.el'), EMACS)
  writeFileSync(join(folder, 'fabfile.py'), FABRIC)
  await vi.waitFor(() => sh('populi ssh desk true'), PATIENT)
  await sh(`echo y | script -qec 'populi ssh --config' /dev/null`)
})

afterAll(async () => {
  await Promise.all([desk, laptop].map((node) => node?.end('SIGTERM')))
  for (const account of [anna, service]) account?.remove()
  rmSync(folder, { recursive: true, force: true })
})

it('Fabric runs commands, uploads into the folder of a task, and leaves a program in the background', async () => {
  await startDev('deploy')
  const out = await sh(`${ROOT}/node_modules/.cache/fabric/bin/python ${folder}/fabfile.py`)
  expect(out).toBe(`${service.name}\nuploaded GPU`)
  expect(await sh(`ssh desk.populi "timeout 10 sh -c 'echo >gate' && echo alive"`)).toBe('alive\n')
})

it.each([
  ['without', ''],
  ['with', '--same-path'],
])(
  '%s the mount, the shell of Emacs has the GPU, and its edits are at home after cancel',
  async (project, options) => {
    await startDev(project, options)
    const out = await sh(
      `export FOLDER=${FOLDER}; echo "$FOLDER"; emacs -Q --batch -l ${folder}/edit.el </dev/null`,
    )
    expect(out.startsWith(`${anna.home}/${project}\n`), out).toBe(options !== '')
    expect(out).toMatch(/<GPU-[\w-]+ 1 edited>/)
    expect(await sh('ssh dev.populi wc -c large.txt')).toBe('100000 large.txt\n')
    await sh(`cd ${project}; populi cancel dev`)
    await expect
      .poll(() => sh(`cd ${project}; cat train.py; wc -c large.txt`))
      .toBe("print(1)\nprint('edited')\n100000 large.txt\n")
  },
)
