import { closeSync, mkdirSync, openSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import koffi from 'koffi'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { type CommandStarter, createCommandStarter } from '../../src/exec/command-starter.ts'
import type { RunCommand } from '../../src/exec/protocol.ts'
import { type SpawnedCommand, spawnCommand } from '../../src/exec/spawn-command.ts'
import { listProcesses, sendSignal } from '../../src/os/linux/processes.ts'
import { isAlive, run, shell, specOf, startedClient, temporaryDirectory, until } from './world.ts'

describe('a command opens its output by name', () => {
  test.each([
    ['echo to /dev/stderr', 'echo x > /dev/stderr', '', 'x\n'],
    ['tee to /dev/stderr', 'echo x | tee /dev/stderr', 'x\n', 'x\n'],
    ['cat to /dev/stdout', 'echo x | cat > /dev/stdout', 'x\n', ''],
    ['/dev/stdout between other writes', 'echo a; echo b > /dev/stdout; echo c', 'a\nb\nc\n', ''],
    ['appended', 'echo a >> /dev/stderr; echo b >> /dev/fd/2; echo c >&2', '', 'a\nb\nc\n'],
    ['one stream as the other', 'exec 2>&1; echo a; echo b > /dev/stderr', 'a\nb\n', ''],
  ])('%s', async (_name, script, stdout, stderr) => {
    const client = await startedClient()
    const execution = run(client, shell(script))
    expect(await execution.ended).toMatchObject({ exitCode: 0, quiet: true })
    expect([execution.text('stdout'), execution.text('stderr')]).toEqual([stdout, stderr])
  })
})

describe('the pipes of a command', () => {
  test('are its only open files, and no other command has them', async () => {
    const client = await startedClient()
    const inspectIt = shell('for fd in 0 1 2 3 4 5 6 7 8 9 [1-9][0-9]; do readlink /proc/$$/fd/$fd; done')
    const all = Array.from({ length: 40 }, () => run(client, inspectIt))
    await Promise.all(all.map((execution) => execution.ended))
    const pipes = all.flatMap((execution) => {
      const [input, ...output] = execution.text().trim().split('\n')
      expect(input).toBe('/dev/null')
      expect(output).toHaveLength(2)
      return output
    })
    expect(new Set(pipes).size).toBe(80)
    for (const pipe of pipes) expect(pipe).toMatch(/^pipe:/)
  })

  test('end when their last writer closes them, even if other commands still run', async () => {
    const start = createCommandStarter((message) => expect.unreachable(message))
    const before = spawned(start, ['sleep', '1000'])
    const early = spawned(start, shell('exec > /dev/null 2>&1; exec sleep 1000'))
    const late = spawned(start, shell('exec 2> /dev/null; sleep 1000 & echo x > /dev/stdout'))
    const after = spawned(start, ['sleep', '1000'])
    await Promise.all([ended(early.output.stdout), ended(early.output.stderr)])
    const pieces: string[] = []
    late.output.stdout.on('data', (piece) => pieces.push(String(piece)))
    await ended(late.output.stderr)
    expect([before, early, after].map(({ identity }) => isAlive(identity.pid))).toEqual([true, true, true])
    // The background process of `late` still holds its stdout.
    await until(() => pieces.join('') === 'x\n')
    expect(late.output.stdout.readableEnded).toBe(false)
    process.kill(-late.identity.pid, 'SIGKILL')
    await ended(late.output.stdout)
    expect([before, after].map(({ output }) => output.stdout.readableEnded)).toEqual([false, false])
  })

  test('are given up when a foreign process holds them open', async () => {
    const client = await startedClient()
    const execution = run(client, shell('echo x; exec sleep 1000'))
    const { pid } = await execution.started
    await until(() => execution.text() === 'x\n')
    const stranger = openSync(`/proc/${pid}/fd/1`, 'w')
    onTestFinished(() => closeSync(stranger))
    execution.end('test')
    expect(await execution.ended).toMatchObject({ signal: 'SIGTERM', quiet: true })
  })

  test('are closed by the guardian, also when nothing could be started', async () => {
    const client = await startedClient()
    const descriptors = (): number => readdirSync(`/proc/${client.guardianPid}/fd`).length
    await run(client, ['true']).ended
    const before = descriptors()
    for (let i = 0; i < 100; i++) {
      const all = [run(client, ['true']), run(client, ['no-such-program']), run(client, ['true', 'a\0b'])]
      await Promise.all(all.map((execution) => execution.ended))
    }
    expect(descriptors()).toBeLessThanOrEqual(before)
  })
})

describe('a command begins', () => {
  test('with no signal blocked or ignored, whatever its node does with them', async () => {
    const client = await startedClient()
    const execution = run(client, ['grep', '-E', '^Sig(Blk|Ign)', '/proc/self/status'])
    await execution.ended
    expect(execution.text()).toBe('SigBlk:\t0000000000000000\nSigIgn:\t0000000000000000\n')
  })

  test('by the first executable file of its name in its own PATH, as seen from its own directory', async () => {
    const client = await startedClient()
    const cwd = temporaryDirectory()
    for (const folder of ['a', 'b', 'c']) mkdirSync(join(cwd, folder))
    mkdirSync(join(cwd, 'a', 'tool'))
    writeFileSync(join(cwd, 'b', 'tool'), 'not executable')
    writeFileSync(join(cwd, 'c', 'tool'), '#!/bin/sh\necho "$0" "$1"\n', { mode: 0o755 })
    const execution = run(client, ['tool', 'x'], { cwd, env: { PATH: 'a:b:c:/bin' } })
    expect((await execution.ended).exitCode).toBe(0)
    expect(execution.text()).toBe(`${join(cwd, 'c', 'tool')} x\n`)
    const refused = await run(client, ['tool'], { cwd, env: { PATH: 'b' } }).ended
    expect(refused.error?.message).toMatch(/not executable/)
  })

  test('through the shell when its file has no interpreter line', async () => {
    const client = await startedClient()
    const cwd = temporaryDirectory()
    writeFileSync(join(cwd, 'script'), 'echo "$@"; exit 3\n', { mode: 0o755 })
    const execution = run(client, ['./script', 'a b', 'c'], { cwd })
    expect((await execution.ended).exitCode).toBe(3)
    expect(execution.text()).toBe('a b c\n')
  })

  test('and many at once leave no dead process behind', async () => {
    const client = await startedClient()
    await Promise.all(Array.from({ length: 100 }, () => run(client, ['true']).ended))
    expect(listProcesses().filter(({ parent }) => parent === client.guardianPid)).toEqual([])
  })
})

test('a C library before glibc 2.29 starts a command in its folder too', async () => {
  const library = koffi.load(null)
  const older = (name: string, ...rest: unknown[]) =>
    Reflect.apply(library.func, library, [name.replace('addchdir_np', 'absent'), ...rest])
  vi.spyOn(koffi, 'load').mockReturnValueOnce({ func: older } as never)
  const [cwd, before] = [temporaryDirectory(), process.cwd()]
  const start = createCommandStarter((message) => expect.unreachable(message))
  const { output } = spawnCommand({ ...commandOf(['pwd']), cwd }, start)
  expect([await text(output.stdout), process.cwd()]).toEqual([`${cwd}\n`, before])
})

test('a command without limits enters a control group of its own, where one is delegated', async () => {
  const start = createCommandStarter((message) => expect.unreachable(message))
  const { output, controlGroup } = spawnCommand(commandOf(['echo', 'hi']), start, temporaryDirectory())
  expect([await text(output.stdout), controlGroup]).toEqual(['hi\n', expect.anything()])
})

describe('where the C library cannot be called', () => {
  const startAnyway = (): [CommandStarter, string[]] => {
    const warnings: string[] = []
    const start = createCommandStarter(
      (message) => warnings.push(message),
      () => {
        throw new Error('no FFI here')
      },
    )
    return [start, warnings]
  }

  test('commands run with socket pairs, and a warning says what they lose', async () => {
    const [start, warnings] = startAnyway()
    expect(warnings).toEqual([expect.stringMatching(/cannot open \/dev\/stdout.*no FFI here/)])
    const { output, exited } = spawned(start, shell('echo out; echo err >&2; exit 3'))
    expect(await Promise.all([text(output.stdout), text(output.stderr), exited])).toEqual([
      'out\n',
      'err\n',
      { exitCode: 3 },
    ])
    const { identity, exited: killed } = spawned(start, ['sleep', '1000'])
    process.kill(identity.pid, 'SIGKILL')
    expect(await killed).toEqual({ signal: 'SIGKILL' })
  })

  test('a command that cannot be started gives the usual error', () => {
    const [start] = startAnyway()
    const command = commandOf(['no-such-program'])
    expect(() => spawnCommand(command, start)).toThrow(expect.objectContaining({ code: 'exec.not_found' }))
    const file = join(temporaryDirectory(), 'orphan')
    writeFileSync(file, '#!/no/such/interpreter\n', { mode: 0o755 })
    const refused = expect.objectContaining({ code: 'exec.spawn_failed' })
    expect(() => spawnCommand(commandOf([file]), start)).toThrow(refused)
  })
})

function commandOf(argv: readonly [string, ...string[]]): RunCommand {
  const { executionId, deadline } = specOf(['true'])
  return { kind: 'run', executionId, argv: [argv[0], ...argv.slice(1)], env: {}, deadline, fed: false }
}

function spawned(start: CommandStarter, argv: readonly [string, ...string[]]): SpawnedCommand {
  const result = spawnCommand(commandOf(argv), start)
  onTestFinished(() => void sendSignal(-result.identity.pid, 'SIGKILL'))
  return result
}

/** Reads the stream to its end. */
async function ended(stream: SpawnedCommand['output']['stdout']): Promise<void> {
  if (!stream.readableEnded) await new Promise((resolve) => stream.resume().on('end', resolve))
}
