import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { connect } from 'node:net'
import { expect, it, onTestFinished } from 'vitest'
import { LIMITS, taskId } from '../../../../src/base/index.ts'
import { LocalGpuHelper } from '../../../../src/features/models/node/started/hosted-helper.ts'

const NEVER_READS = `net.createServer({ pauseOnConnect: true }, (socket) => socket.write('x'))
  .listen(0, '127.0.0.1', function () { process.stdout.write(String(this.address().port)) })`

it.each(['is stopped', 'leaves its input unread'])(
  'an idle helper is not hung, but one that %s is',
  async (fault) => {
    const child = spawn(process.execPath, ['-e', NEVER_READS])
    onTestFinished(() => void child.kill('SIGKILL'))
    const port = Number(await once(child.stdout, 'data'))
    const socket = connect(port, '127.0.0.1').on('error', () => undefined)
    await once(socket, 'data')
    let now = 0
    const scheduler = { now: () => now, every: () => undefined }
    const helper = new LocalGpuHelper({ scheduler } as never, {
      taskId: taskId('1'),
      running: () => undefined,
      onEnd: () => undefined,
    })
    const isHungAfter = (delayMs: number): Promise<boolean> => {
      now += delayMs
      return helper.isHung(port)
    }
    const longMs = LIMITS.modelHelperStallMsMax + 1
    for (let again = 0; again < 3; again++) expect(await isHungAfter(longMs)).toBe(false)
    if (fault === 'is stopped') child.kill('SIGSTOP')
    else socket.write('work')
    expect(await isHungAfter(1000)).toBe(false)
    await expect.poll(() => isHungAfter(longMs)).toBe(true)
  },
)
