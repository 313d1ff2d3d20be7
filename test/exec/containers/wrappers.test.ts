/** The wrapper in front of a `docker` that prints its arguments. `test/e2e/containers.test.ts` has the real engines. */
import { spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import {
  engineWrappersFolder,
  TaskStartedContainers,
  writeEngineWrapperScripts,
} from '../../../src/exec/containers/task-started-containers.ts'

const MARKS = ['--env=POPULI_EXECUTION_ID', '--env=POPULI_EXECUTION_OWNER']
const added = (verb: string) => ['--label=populi.execution=abc-7-1', `--label=populi.verb=${verb}`, ...MARKS]

function machine() {
  const folder = mkdtempSync(join(tmpdir(), "populi wrappers '"))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const [real, directory] = [join(folder, 'real'), join(folder, 'exec')]
  mkdirSync(real)
  writeFileSync(join(real, 'docker'), '#!/bin/sh\n[ -z "$DOWN" ] || exit 1\nprintf "%s\\0" "$@"\n', {
    mode: 0o755,
  })
  writeEngineWrapperScripts(directory, 'abc', { PATH: real })
  const calls: (readonly string[])[] = []
  const started = new TaskStartedContainers(directory, 'abc', async (argv) => {
    calls.push(argv)
    return { isOk: true, stdout: '', stderr: '' }
  })
  const docker = (args: readonly string[], env = {}) => {
    const PATH = `${engineWrappersFolder(directory)}:${real}:${process.env['PATH']}`
    const all = { PATH, POPULI_EXECUTION_OWNER: 'abc', POPULI_EXECUTION_ID: '7-1', ...env }
    return spawnSync('docker', args, { env: all, encoding: 'utf8' }).stdout.split('\0').slice(0, -1)
  }
  return { directory, real, docker, started, calls }
}

test('`run` and `create` get labels after their verb, and all other words stay as they are', () => {
  const { docker } = machine()
  const rest = ['--rm', 'image', '', 'run', '$(id) "a  b"\n*']
  expect(docker(['run', ...rest])).toEqual(['run', ...added('run'), ...rest])
  expect(docker(['--context', 'run', '-D', 'container', 'create', 'x'])).toEqual([
    ...['--context', 'run', '-D', 'container', 'create'],
    ...[...added('create'), 'x'],
  ])
})

test.each([
  [['ps'], {}],
  [['compose', 'run', 'x'], {}],
  [['volume', 'create', 'x'], {}],
  [['run', 'x'], { POPULI_EXECUTION_OWNER: 'another' }],
])('%j with %j passes unchanged, and no engine is asked later', (args, env) => {
  const { docker, started } = machine()
  expect(docker(args, env)).toEqual(args)
  expect(started.has('7-1')).toBe(false)
})

test('each engine that the command has used is asked once, in the same way', async () => {
  const { docker, started, calls, real } = machine()
  for (const image of ['a', 'b'])
    docker(['-H', 'unix:///a b', 'run', image], { DOCKER_CONFIG: '/my "config"' })
  expect(await started.end('7-1')).toBe(true)
  expect(calls).toEqual([
    [
      ...['env', 'DOCKER_CONFIG=/my "config"', join(real, 'docker'), '-H', 'unix:///a b'],
      ...['ps', '--all', '--quiet', '--filter=label=populi.execution=abc-7-1'],
    ],
  ])
  expect(started.executions).toEqual([])
})

test('the default engine is asked when a power cut has erased the record', async () => {
  const { directory, started, calls } = machine()
  mkdirSync(join(directory, 'started/7-1'), { recursive: true })
  writeFileSync(join(directory, 'started/7-1/docker-1-40'), Buffer.alloc(40))
  expect(await started.end('7-1')).toBe(true)
  expect(calls).toEqual([
    ['env', 'docker', 'ps', '--all', '--quiet', '--filter=label=populi.execution=abc-7-1'],
  ])
})

test('an engine that was out of reach need not confirm the end', () => {
  const { docker, started } = machine()
  docker(['run', 'x'], { DOWN: '1' })
  expect(started.has('7-1')).toBe(false)
})

test('the note stays while the engine does not answer', async () => {
  const { docker, directory } = machine()
  docker(['run', 'x'])
  const started = new TaskStartedContainers(directory, 'abc', async () => ({
    isOk: false,
    stdout: '',
    stderr: '',
  }))
  expect([await started.end('7-1'), started.executions]).toEqual([false, ['7-1']])
})

test('only an installed engine has a wrapper', () => {
  const { directory } = machine()
  const exists = (name: string) => existsSync(join(engineWrappersFolder(directory), name))
  expect([exists('docker'), exists('podman')]).toEqual([true, false])
  expect([writeEngineWrapperScripts(directory, 'abc', { PATH: '/nowhere' }), exists('docker')]).toEqual([
    false,
    false,
  ])
})
