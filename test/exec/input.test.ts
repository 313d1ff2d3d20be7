import { describe, expect, test } from 'vitest'
import type {
  CommandInputSink,
  ExecutionSpec,
  InputSource,
  PseudoTerminalOptions,
} from '../../src/exec/index.ts'
import { living, run, shell, startedClient, uniqueSleep, until } from './world.ts'

/** Gives these pieces and then the end. */
function source(pieces: readonly string[], ends = true): InputSource & { bytes: number } {
  return {
    bytes: 0,
    opened({ give }) {
      for (const piece of pieces) give(Buffer.from(piece))
      if (ends) give(undefined)
    },
    read(bytes) {
      this.bytes = bytes
    },
  }
}

describe('the standard input of a command', () => {
  test('arrives whole and ends', async () => {
    const client = await startedClient()
    const lines = Array.from({ length: 1000 }, (_, index) => `${index}\n`)
    const input = source(lines)
    const execution = run(client, ['wc', '-l'], { input })
    expect(await execution.ended).toMatchObject({ exitCode: 0 })
    expect([execution.text().trim(), input.bytes]).toEqual(['1000', lines.join('').length])
  })

  test.each([
    ['a command that reads nothing', shell('true'), 0],
    ['a shell that reads one line', shell('read line; echo "$line"'), 4],
    ['one that closes its input', shell('exec <&-; echo x'), 0],
  ])('%s leaves the rest', async (_, argv, bytes) => {
    const client = await startedClient()
    const input = source(['one\ntwo\nthree\n'])
    expect(await run(client, argv, { input }).ended).toMatchObject({ exitCode: 0, quiet: true })
    expect(input.bytes).toBe(bytes)
  })

  test('is reported as read while the command goes on', async () => {
    const client = await startedClient()
    const input = source(['one\n'], false)
    const execution = run(client, shell('read line; echo got $line; exec sleep 1000'), { input })
    await until(() => input.bytes === 4)
    execution.end('test')
    await execution.ended
    expect(execution.text()).toBe('got one\n')
  })

  test('larger than the pipe flows as the command reads', async () => {
    const client = await startedClient()
    const input = source(Array.from({ length: 64 }, () => 'x'.repeat(64 * 1024)))
    const execution = run(client, ['wc', '-c'], { input })
    await execution.ended
    expect([execution.text().trim(), input.bytes]).toEqual([String(2 ** 22), 2 ** 22])
  })
})

describe('a command with a terminal', () => {
  const terminal = { columns: 91, rows: 33, streams: ['stdin', 'stdout', 'stderr'] as const }
  const open = async (
    argv: ExecutionSpec['argv'],
    streams: PseudoTerminalOptions['streams'] = terminal.streams,
  ) => {
    const reader = Promise.withResolvers<CommandInputSink>()
    const input: InputSource = { opened: reader.resolve, read: () => undefined }
    const client = await startedClient()
    const env = { TERM: 'xterm', PS1: '$ ' }
    return {
      execution: run(client, argv, { input, env, terminal: { ...terminal, streams } }),
      ...(await reader.promise),
    }
  }

  test('knows its size from the start and hears of a new one, and keys reach it', async () => {
    const { execution, give, resize } = await open(
      shell('stty size; trap "stty size; exit 0" WINCH; while read x; do echo "<$x>"; done'),
    )
    await until(() => execution.text().includes('33 91'))
    give(Buffer.from('abc\n'))
    await until(() => execution.text().includes('<abc>'))
    resize({ columns: 70, rows: 20 })
    give(Buffer.from('\n'))
    expect(await execution.ended).toMatchObject({ exitCode: 0, quiet: true })
    expect(execution.text()).toContain('20 70')
  })

  test('has keys although its standard input comes from elsewhere', async () => {
    const { execution, give, type } = await open(
      shell('read x < /dev/tty; echo "key $x"; cat; read x < /dev/tty; echo $x'),
      ['stdout', 'stderr'],
    )
    type(Buffer.from('one\n'))
    await until(() => execution.text().includes('key one'))
    give(Buffer.from('text\n'))
    give(undefined)
    await until(() => /^text\r$/m.test(execution.text()))
    type(Buffer.from('\x03'))
    expect(await execution.ended).toMatchObject({ signal: 'SIGINT', quiet: true })
  })

  test('is ended with its shell and all jobs, although the shell ignores TERM', async () => {
    const sleep = uniqueSleep()
    const { execution, give } = await open(['bash', '--norc', '-i'])
    give(Buffer.from(`sleep ${sleep} &\n`))
    await until(() => living(sleep).length === 1)
    execution.end('test')
    expect(await execution.ended).toMatchObject({ signal: 'SIGHUP', quiet: true })
    expect(living(sleep)).toEqual([])
  })

  test('keeps what is redirected apart, and loses no output at its end', async () => {
    const script = shell(
      '[ -t 0 ] && [ -t 2 ] && ! [ -t 1 ] && echo piped; echo shown >&2; echo "keys" > /dev/tty',
    )
    const { execution } = await open(script, ['stdin', 'stderr'])
    await execution.ended
    expect([execution.text('stdout'), execution.text('stderr')]).toEqual(['piped\n', 'shown\r\nkeys\r\n'])
  })
})
