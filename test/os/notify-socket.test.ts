import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import koffi from 'koffi'
import { expect, onTestFinished, test } from 'vitest'
import { SystemdNotifySocket } from '../../src/os/native/notify-socket.ts'

type Call = (...args: readonly unknown[]) => number

/** A service manager that listens at `name`, as in `sockaddr_un.sun_path`. */
function listener(name: string): () => string {
  const library = koffi.load(null)
  const address = Buffer.from(`\x01\0${name}`)
  const fd = (library.func('socket', 'int', ['int', 'int', 'int']) as Call)(1, 2, 0)
  onTestFinished(() => void (library.func('close', 'int', ['int']) as Call)(fd))
  expect((library.func('bind', 'int', ['int', 'void *', 'uint']) as Call)(fd, address, address.length)).toBe(
    0,
  )
  const receive = library.func('recv', 'long', ['int', 'void *', 'size_t', 'int']) as Call
  return () => {
    const buffer = Buffer.alloc(1000)
    const MSG_DONTWAIT = 0x40
    return buffer.toString('utf8', 0, Number(receive(fd, buffer, buffer.length, MSG_DONTWAIT)))
  }
}

test('messages reach a path and an abstract name', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'populi-notify-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  const path = join(folder, 'notify')
  const abstract = `populi-test-${process.pid}`
  for (const [name, given] of [
    [`${path}\0`, path],
    [`\0${abstract}`, `@${abstract}`],
  ] as const) {
    const received = listener(name)
    new SystemdNotifySocket(given).tell({ READY: 1, STATUS: 'two\nlines' })
    expect(received()).toBe('READY=1\nSTATUS=two lines')
  }
})

test('a manager that is gone does no harm', () => {
  expect(() => new SystemdNotifySocket('/absent/notify').tell({ WATCHDOG: 1 })).not.toThrow()
})
