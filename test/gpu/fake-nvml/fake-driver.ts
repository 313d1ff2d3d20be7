/**
 * The fake driver of the tests: a real shared object with NVML's symbols, which the test run builds, and a scenario
 * file that controls it. So the real path through FFI is tested. Without a C compiler these tests are skipped, because
 * the test run does not install one.
 */
import { execFileSync } from 'node:child_process'
import { mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { onTestFinished, vi } from 'vitest'

const SOURCE = fileURLToPath(new URL('./fake-nvml.c', import.meta.url))

/** The first C compiler of this machine, or `undefined`. */
export const compiler = ['cc', 'gcc', 'clang'].find((name) => {
  try {
    execFileSync(name, ['--version'], { stdio: 'ignore' })
    return true
  } catch {
    return false
  }
})

if (compiler === undefined)
  process.stderr.write('no C compiler: the tests through the fake GPU driver are skipped\n')

/** Functions that an older library lacks; see `fake-nvml.c`. */
type Defect =
  'WITHOUT_V3' | 'WITHOUT_V2' | 'WITHOUT_PROCESSES' | 'WITHOUT_MEMORY' | 'OLD' | 'V3_ENTRY_BYTES=32'

const GiB = 1024 ** 3

export const DEVICES = [
  { uuid: 'GPU-11111111-aaaa', name: 'NVIDIA GeForce RTX 4090', totalBytes: 24 * GiB, usedBytes: GiB },
  { uuid: 'GPU-22222222-bbbb', name: 'NVIDIA A100', totalBytes: 80 * GiB, usedBytes: 2 * GiB },
] as const

/** Each variant is compiled once for all tests of a file. */
const compiled = new Map<string, Uint8Array>()

export class FakeDriver {
  /** Path of the shared object. */
  readonly library: string
  /** What `FAKE_NVML_SCENARIO` must name in the process that loads it. */
  readonly scenario: string
  /** Switched off for tests with so many calls that a list of them would fill the disk. */
  keepsCalls = true
  private readonly calls: string

  private constructor(folder: string, library: string) {
    this.library = library
    this.scenario = join(folder, 'scenario')
    this.calls = join(folder, 'calls')
    this.set([])
  }

  /** Builds a library for one test, and removes it afterwards. The probes of this process use its scenario. */
  static build(...defects: readonly Defect[]): FakeDriver {
    const folder = mkdtempSync(join(tmpdir(), 'populi-nvml-'))
    const driver = FakeDriver.buildIn(folder, ...defects)
    vi.stubEnv('FAKE_NVML_SCENARIO', driver.scenario)
    onTestFinished(() => {
      vi.unstubAllEnvs()
      rmSync(folder, { recursive: true, force: true })
    })
    return driver
  }

  static buildIn(folder: string, ...defects: readonly Defect[]): FakeDriver {
    const library = join(folder, 'libnvidia-ml.so.1')
    const kind = defects.join()
    const known = compiled.get(kind)
    // Must be a copy, because the loader treats two names of one file as one library with one state.
    if (known !== undefined) writeFileSync(library, known)
    else {
      const flags = defects.map((defect) => `-D${defect}`)
      const strict = ['-shared', '-fPIC', '-O1', '-Wall', '-Werror']
      execFileSync(compiler ?? 'cc', [...strict, ...flags, '-o', library, SOURCE])
      compiled.set(kind, readFileSync(library))
    }
    return new FakeDriver(folder, library)
  }

  /** Writes the two default devices and `lines`. The next call of the driver sees the complete scenario. */
  set(lines: readonly string[]): void {
    this.write([
      ...DEVICES.map(
        ({ uuid, name, totalBytes, usedBytes }) => `device ${uuid} ${totalBytes} ${usedBytes} ${name}`,
      ),
      ...lines,
    ])
  }

  /** Writes a scenario that consists only of `lines`. Its driver is 550 with CUDA 12.4, unless a line names another. */
  write(lines: readonly string[]): void {
    const next = `${this.scenario}.next`
    const calls = this.keepsCalls ? [`calls ${this.calls}`] : []
    writeFileSync(next, ['driver 550.54.14', ...calls, ...lines, ''].join('\n'))
    renameSync(next, this.scenario)
  }

  /** Puts a new file in the library's place, as an update of the driver does. */
  replaceLibrary(): void {
    writeFileSync(`${this.library}.next`, readFileSync(this.library))
    renameSync(`${this.library}.next`, this.library)
  }

  /** How often a function was called, by its name without `_v2`, `_v3`. */
  callsOf(name: string): number {
    try {
      return readFileSync(this.calls, 'utf8')
        .split('\n')
        .filter((call) => call === name).length
    } catch {
      return 0
    }
  }
}
