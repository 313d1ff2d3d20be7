/** A GPU of the fake driver that lists the processes in which real servers hold their models, each with 9 GiB. */
import { readdirSync, readFileSync } from 'node:fs'
import { MiB } from '../../../src/base/index.ts'
import { FakeDriver } from '../../gpu/fake-nvml/fake-driver.ts'

const GiB = 1024 * MiB

/** Empty when the process has ended. */
function fileOf(pid: string, name: string): string {
  try {
    return readFileSync(`/proc/${pid}/${name}`, 'utf8')
  } catch {
    return ''
  }
}

export class ModelGpu {
  /** This process stands for the owner's game. */
  isPlayedOn = false
  readonly env: Readonly<Record<string, string>>
  private readonly fake: FakeDriver
  private readonly servers: readonly number[]

  /** @param servers the pids of servers that start a process for each model. */
  constructor(folder: string, servers: readonly number[]) {
    this.servers = servers
    this.fake = FakeDriver.buildIn(folder)
    this.fake.keepsCalls = false
    this.env = {
      POPULI_NVML_LIBRARY: this.fake.library,
      FAKE_NVML_SCENARIO: this.fake.scenario,
      POPULI_GPU_LOOK_EVERY_MS: '500',
    }
    this.follow()
  }

  /** Lets the driver list what runs now. @returns the number of loaded models. */
  follow(): number {
    const found = readdirSync('/proc')
      .filter(
        (pid) =>
          /^\d+$/.test(pid) && this.servers.includes(Number(/\) \w (\d+)/.exec(fileOf(pid, 'stat'))?.[1])),
      )
      .map((pid) => ({ pid, line: fileOf(pid, 'cmdline').split('\0') }))
      .filter(({ line }) => line.includes('--model'))
    const game = this.isPlayedOn
      ? [`graphics 0 ${process.pid} ${4 * GiB}`, `name ${process.pid} game`, 'set 0 utilization 90 40']
      : []
    this.fake.write([
      `device GPU-11111111-aaaa ${24 * GiB} ${(9 * found.length + (this.isPlayedOn ? 4 : 0)) * GiB} RTX 4090`,
      ...found.flatMap(({ pid, line }) => [
        `process 0 ${pid} ${9 * GiB}`,
        `name ${pid} ${line[0]?.split('/').at(-1)}`,
      ]),
      ...game,
    ])
    return found.length
  }
}
