import { spawnSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { userInfo } from 'node:os'
import { buffer, text } from 'node:stream/consumers'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { formMesh } from '../../bootstrap/testbeds/form-mesh.ts'
import { SINCE_0_2 } from '../../bootstrap/testbeds/released/releases.ts'
import { MiB } from '../../src/base/index.ts'
import type { Machine } from './support/machine.ts'
import { ReleasedMachines, TODAY } from './support/released-machines.ts'

const STEP_MS = 600_000

const canRun = process.env['CI'] === 'true' || spawnSync('/usr/sbin/sshd', ['-V']).error === undefined
if (!canRun) process.stderr.write('the tests of populi ssh are skipped: sshd is not installed\n')

describe.runIf(canRun).each(SINCE_0_2)('a worker of version $version', (release) => {
  let released: ReleasedMachines
  let laptop: Machine

  beforeAll(async () => {
    released = await ReleasedMachines.of(release)
    const attic = released.add('attic')
    laptop = released.add('laptop', TODAY)
    await formMesh(attic, [laptop], () => undefined)
    await laptop.expectRuns(attic)
  }, STEP_MS)

  afterAll(() => released?.end(), STEP_MS)

  it(
    '2 real nodes: `populi ssh` copies in both directions, and passes on the exit code',
    async () => {
      const sent = randomBytes(20 * MiB)
      const ssh = laptop.start(['ssh', `${userInfo().username}@attic`, 'cat; exit 7'])
      ssh.stdin.on('error', () => undefined).end(sent)
      const [received, err, [code]] = await Promise.all([
        buffer(ssh.stdout),
        text(ssh.stderr),
        once(ssh, 'close'),
      ])
      expect(code, err).toBe(7)
      expect(received.equals(sent)).toBe(true)
    },
    STEP_MS,
  )
})
