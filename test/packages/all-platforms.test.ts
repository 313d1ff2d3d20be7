/** The packages for all platforms, as a tag publishes them. */
import { execFileSync, spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { buildRelease, ROOT } from './support/build.ts'

/** Compressing takes a minute of processor time, which a busy machine gives slowly. */
const BUILD_MS = 1_800_000
const ARM_LIBRARIES = '/usr/aarch64-linux-gnu'
/** Since Linux 6.7, a user namespace has its own table of interpreters, so the machine's stays as it is. */
const OWN_TABLE = [
  '--map-root-user',
  '--mount',
  'sh',
  '-c',
  'mount -t binfmt_misc none /mnt && exec "$@"',
  'sh',
]
const canEmulate =
  ['/usr/bin/qemu-aarch64', ARM_LIBRARIES].every(existsSync) &&
  spawnSync('unshare', [...OWN_TABLE, 'true']).status === 0

let folder = ''

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'populi-platforms-'))
  await buildRelease(ROOT, join(folder, 'release'))
}, BUILD_MS)

afterAll(() => rm(folder, { recursive: true, force: true }))

test('a build in another folder, by somebody with another umask, gives the same bytes', {
  timeout: BUILD_MS,
}, async () => {
  const before = process.umask(0o077)
  onTestFinished(() => void process.umask(before))
  const copy = join(folder, 'populi elsewhere')
  await mkdir(copy)
  execFileSync('sh', ['-c', 'tar -c --exclude=.cache . | tar -xp -C "$0"', copy], { cwd: ROOT })
  await buildRelease(copy, join(copy, 'release'))
  const [first, second] = await Promise.all(
    [folder, copy].map((place) => readFile(join(place, 'release/SHA256SUMS'), 'utf8')),
  )
  expect(second).toBe(first)
  expect(second?.match(/^[0-9a-f]{64} {2}/gm)).toHaveLength(8)
})

test.runIf(canEmulate)(
  'the ARM archive is installed, and runs a task with files (needs qemu-user)',
  async () => {
    const program = (name: string, line: string) =>
      writeFile(join(folder, name), `#!/bin/sh\n${line}\n`, { mode: 0o755 })
    await program('emulator', `exec /usr/bin/qemu-aarch64 -L ${ARM_LIBRARIES} "$@"`)
    await program('uname', '[ "$1" = -m ] && echo aarch64 || echo Linux')
    // Bytes 18 and 19 of an ELF file name its processor.
    const script = `printf %s ":arm:M:18:\\xb7\\x00::$HOME/emulator:" >/mnt/register &&
    unshare --map-user=1000 --map-group=1000 sh bootstrap/release/smoke.sh "$HOME/release" &&
    "$HOME"/.local/lib/populi/*/bin/node -p process.arch`
    const env = { HOME: folder, PATH: `${folder}:/usr/bin:/bin`, POPULI_KEEP_AWAKE: 'false' }
    const printed = execFileSync('unshare', [...OWN_TABLE, 'sh', '-c', script], {
      env,
      cwd: ROOT,
      stdio: 'pipe',
    })
    expect(String(printed)).toMatch(/The task has run.*\narm64\n$/s)
  },
)
