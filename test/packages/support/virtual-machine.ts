/**
 * The Debian of `lab.ts` in a virtual machine of QEMU, with Debian's kernel. It has all controllers of control groups, whatever this
 * machine does with its own, and can lose power, sleep and run out of memory. The processor is emulated, so it needs no KVM.
 * Its network card leads only into a network namespace.
 */
import { type ChildProcessByStdio, execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { copyFile, mkdtemp, readFile, rm } from 'node:fs/promises'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { createInterface } from 'node:readline'
import type { Readable, Writable } from 'node:stream'
import { promisify } from 'node:util'
import { vi } from 'vitest'
import { blocker, unpackSystem } from './lab.ts'

const run = promisify(execFile)

/** Emulation is ten times slower than the processor, and the first run also downloads Debian. */
export const EMULATED_MS = 1_800_000
export const SLOWLY = { interval: 2000, timeout: EMULATED_MS / 2 }

const QEMU = 'qemu-system-x86_64'
const PACKAGES = ['udev', 'linux-image-amd64', 'polkitd', 'libglib2.0-bin']

const NETWORK =
  'ip link set lo up; ip tuntap add eth0 mode tap; ip address add 10.77.0.1/24 dev eth0; ip link set eth0 up'
const KERNEL_OPTIONS = [
  ...[
    'console=ttyS0',
    'quiet',
    'panic=-1',
    'systemd.unit=lab.service',
    'mitigations=off',
    'cryptomgr.notests',
  ],
  // The kernel's tests of its timers fail when a busy host holds the emulator up.
  ...['no_timer_check', 'tsc=reliable'],
  // QEMU translates a library again for each address at which it is loaded.
  'norandmaps',
]

interface Machine {
  readonly qemu: ChildProcessByStdio<Writable, Readable, null>
  readonly closed: Promise<unknown>
  readonly lines: AsyncIterator<string>
}

export class VirtualMachine {
  /** A temporary folder on this machine. */
  readonly folder: string
  /** Runs a command at the other end of the network cable when it is put before it. The interface there is `eth0` too. */
  readonly neighbour: readonly string[]
  private machine: Machine | undefined

  /** @param release the folder with the packages, which becomes /srv/release. */
  static async boot(release: string, accounts: readonly string[]): Promise<VirtualMachine> {
    const reason = process.arch === 'x64' ? blocker() : 'it needs x86-64'
    if (reason !== undefined) throw new Error(`The virtual machine cannot run here: ${reason}`)
    await run('which', [QEMU, 'ip', 'mkfs.ext4']).catch((cause: unknown) => {
      throw new Error('A program is missing. Type: apt-get install qemu-system-x86 iproute2 e2fsprogs', {
        cause,
      })
    })
    const lab = new VirtualMachine(await mkdtemp(join(tmpdir(), 'populi-vm-')))
    try {
      await run('ip', ['netns', 'add', basename(lab.folder)])
      await run('env', [...lab.neighbour, 'sh', '-ec', NETWORK])
      await lab.makeDisk(await unpackSystem(release, accounts, PACKAGES))
      await lab.powerOn()
      return lab
    } catch (cause) {
      await lab.remove()
      throw cause
    }
  }

  private constructor(folder: string) {
    this.folder = folder
    this.neighbour = ['ip', 'netns', 'exec', basename(folder)]
  }

  /** Runs one script at a time, as root or as somebody who logs in. @returns everything that it printed. */
  login(account: string, script: string): Promise<string> {
    this.send(account, script)
    return this.answer(script)
  }

  async powerOn(): Promise<void> {
    const options = [
      ...['-nodefaults', '-display', 'none', '-no-reboot', '-global', 'PIIX4_PM.disable_s3=0'],
      ...['-machine', 'pc', '-accel', 'tcg', '-cpu', 'Nehalem', '-m', '1536'],
      ...['-kernel', 'vmlinuz', '-initrd', 'initrd', '-append', KERNEL_OPTIONS.join(' ')],
      // This machine keeps its power, so its page cache serves as the disk.
      ...['-drive', 'file=disk,format=raw,if=virtio,cache=unsafe', '-device', 'virtio-rng-pci'],
      ...['-nic', 'tap,ifname=eth0,script=no,downscript=no,model=virtio-net-pci'],
      ...['-serial', 'file:console', '-serial', 'stdio', '-qmp', 'unix:monitor,server,nowait'],
    ]
    const qemu = spawn('setpriv', ['--pdeathsig=KILL', ...this.neighbour, QEMU, ...options], {
      cwd: this.folder,
      detached: true,
      stdio: ['pipe', 'pipe', 'inherit'],
    })
    const lines = createInterface(qemu.stdout)[Symbol.asyncIterator]()
    this.machine = { qemu, lines, closed: once(qemu, 'exit') }
    await this.answer('the boot')
  }

  /** Loses all that the kernel has not written to the disk. */
  async cutPower(): Promise<void> {
    this.machine?.qemu.kill('SIGKILL')
    await this.machine?.closed
  }

  async reboot(): Promise<void> {
    this.send('root', 'systemctl reboot')
    await this.machine?.closed
    await this.powerOn()
  }

  /** Suspends to RAM in spite of sleep locks, as a closed lid does. */
  async suspend(meanwhile: () => Promise<void>): Promise<void> {
    // The answer must not be cut in two by the sleep.
    await this.login(
      'root',
      'dmesg --console-level debug; systemd-run --on-active=5 --timer-property=AccuracySec=1 systemctl suspend -i',
    )
    await vi.waitUntil(async () => (await this.monitor('query-status')).includes('suspended'), SLOWLY)
    await meanwhile()
    await this.monitor('system_wakeup')
    await vi.waitUntil(async () => (await this.console()).includes('PM: suspend exit'), SLOWLY)
  }

  /** What the kernel has printed since the last boot. */
  console(): Promise<string> {
    return readFile(join(this.folder, 'console'), 'utf8')
  }

  async remove(): Promise<void> {
    await this.cutPower()
    await rm(this.folder, { recursive: true, force: true })
    await run('ip', ['netns', 'delete', basename(this.folder)])
  }

  private async makeDisk(system: string): Promise<void> {
    try {
      const setup = await readFile(join(import.meta.dirname, 'virtual-machine.sh'), 'utf8')
      await run('chroot', [system, 'sh', '-c', setup])
      for (const name of ['vmlinuz', 'initrd']) await copyFile(join(system, name), join(this.folder, name))
      await run('mkfs.ext4', ['-q', '-d', system, join(this.folder, 'disk'), '8G'])
    } finally {
      await rm(system, { recursive: true })
    }
  }

  /** Runs a command of the QEMU Machine Protocol. @returns the line with its answer. */
  private async monitor(execute: string): Promise<string> {
    const socket = connect(join(this.folder, 'monitor'))
    socket.write(`{"execute":"qmp_capabilities"}${JSON.stringify({ execute, id: 'asked' })}`)
    try {
      for await (const line of createInterface(socket)) if (line.includes('"asked"')) return line
      throw new Error(`QEMU did not answer ${execute}`)
    } finally {
      socket.destroy()
    }
  }

  private send(account: string, script: string): void {
    this.machine?.qemu.stdin.write(`${account} ${Buffer.from(script).toString('base64')}\n`)
  }

  private async answer(what: string): Promise<string> {
    const lines = this.machine?.lines
    for (let line = await lines?.next(); line?.done === false; line = await lines?.next()) {
      const [, code, encoded = ''] = /answer (\d+) (\S*)$/.exec(line.value) ?? []
      const output = Buffer.from(encoded, 'base64').toString()
      if (code === '0') return output
      if (code !== undefined) throw new Error(`${what} failed with exit code ${code}: ${output}`)
    }
    throw new Error(`the machine ended during ${what}: ${(await this.console()).slice(-2000)}`)
  }
}
