/**
 * The Debian of `lab.ts` on a kernel of its own, which is User-Mode Linux. It has all controllers of control groups, whatever this
 * machine does with its own. It has one core and no network device.
 */
import { type ChildProcessByStdio, execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import type { Readable, Writable } from 'node:stream'
import { promisify } from 'node:util'
import { unpackSystem } from './lab.ts'

const run = promisify(execFile)

/** Reads an account and a script from each line of the serial port, and answers with a line. */
const SERVER = `exec <>/dev/ttyS0 >&0
stty raw -echo
echo 'answer 0 '
while read -r account script; do
  su --login "$account" --command "$(echo "$script" | base64 -d)" </dev/null >/run/answer 2>&1
  echo "answer $? $(base64 -w0 /run/answer)"
done
`
const UNIT = `[Unit]
Requires=multi-user.target
After=multi-user.target
[Service]
ExecStart=/bin/sh /srv/server.sh
`

export class KernelLab {
  private readonly folder: string
  private readonly kernel: ChildProcessByStdio<Writable, Readable, null>
  private readonly closed: Promise<unknown>
  private readonly lines: AsyncIterator<string>

  /** @param release the folder with the packages, which becomes /srv/release. */
  static async boot(release: string, accounts: readonly string[]): Promise<KernelLab> {
    await run('linux.uml', ['--version']).catch((cause: unknown) => {
      throw new Error('User-Mode Linux is missing. Type: apt-get install user-mode-linux', { cause })
    })
    const system = await unpackSystem(release, accounts)
    await writeFile(join(system, 'srv/server.sh'), SERVER)
    await writeFile(join(system, 'etc/systemd/system/lab.service'), UNIT)
    const folder = await mkdtemp(join(tmpdir(), 'populi-kernel-'))
    await run('mkfs.ext4', ['-q', '-d', system, join(folder, 'disk'), '3G'])
    await rm(system, { recursive: true })
    const lab = new KernelLab(folder)
    await lab.answer('the boot')
    return lab
  }

  private constructor(folder: string) {
    this.folder = folder
    const machine = ['mem=1536M', `ubd0=${folder}/disk`, `uml_dir=${folder}`, 'con=null', 'ssl0=fd:0,fd:1']
    const system = ['root=/dev/ubda', 'rw', 'systemd.unit=lab.service', 'systemd.mask=getty.target']
    // The kernel signals its whole process group when it halts, so it gets one of its own. It still ends with this process.
    this.kernel = spawn('setpriv', ['--pdeathsig=TERM', 'linux.uml', ...machine, ...system], {
      detached: true,
      stdio: ['pipe', 'pipe', 'ignore'],
    })
    this.closed = once(this.kernel, 'exit')
    this.lines = createInterface(this.kernel.stdout)[Symbol.asyncIterator]()
  }

  /** Runs one script at a time, as somebody who logs in. @returns everything that it printed. */
  login(account: string, script: string): Promise<string> {
    this.kernel.stdin.write(`${account} ${Buffer.from(script).toString('base64')}\n`)
    return this.answer(script)
  }

  async remove(): Promise<void> {
    this.kernel.kill('SIGTERM')
    await this.closed
    await rm(this.folder, { recursive: true, force: true })
  }

  private async answer(what: string): Promise<string> {
    for (let line = await this.lines.next(); line.done !== true; line = await this.lines.next()) {
      const [, code, encoded = ''] = /answer (\d+) (\S*)$/.exec(line.value) ?? []
      const output = Buffer.from(encoded, 'base64').toString()
      if (code === '0') return output
      if (code !== undefined) throw new Error(`${what} failed with exit code ${code}: ${output}`)
    }
    throw new Error(`the kernel ended during ${what}`)
  }
}
