/**
 * Real tools against the same commands at home. Each runs at home, then on the mesh, then beside a task of another branch. With
 * `TRANSCRIPTS=FOLDER`, what `populi` has said is saved there.
 */
import { appendFileSync, globSync, mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { quoteForShell } from '../../src/base/index.ts'
import { LaptopAndDesk } from '../e2e/support/laptop-and-desk.ts'
import type { UserShell } from '../e2e/support/user-shell.ts'
import { ROOT } from '../slices.ts'
import { TOOLS, type Tool } from './tools.ts'

const CACHE = join(ROOT, 'node_modules/.cache')
const ENV = {
  PATH: `${CACHE}/projects/bin:${CACHE}/rust/bin:/usr/local/bin:/usr/bin:/bin:${CACHE}/dbt/bin`,
  // A new environment builds its package with the setuptools of this one, so that no index is needed.
  TOOLS: globSync(`${CACHE}/torch/lib/python*/site-packages`)[0] ?? '',
  DVC_NO_ANALYTICS: '1',
  MLFLOW_DISABLE_TELEMETRY: 'true',
  WANDB_ERROR_REPORTING: 'false',
  HF_HUB_OFFLINE: '1',
  DO_NOT_TRACK: '1',
  // Maven 3.10 takes file locks in its repository, which the worker's account may only read.
  MAVEN_OPTS: `-Dmaven.repo.local=${CACHE}/maven -Daether.syncContext.named.factory=rwlock-local`,
  RUSTFLAGS: '-C linker=cc',
}
const VALUES = [1, 2, 3, 4]
const lastLine = (text: string) => text.split('\n').at(-1)

/** A repository with the branches `b1` to `b4`, where the tool has run once on the first. */
async function createProject(mesh: LaptopAndDesk, { files, init = 'true', prepare = 'true', command }: Tool) {
  const HOME = join(mesh.folder, 'ann', `home-${crypto.randomUUID()}`)
  mkdirSync(HOME)
  const date = '1767225600 +0000'
  const user = mesh.openShell({ HOME, GIT_AUTHOR_DATE: date, GIT_COMMITTER_DATE: date })
  await user.does(`git init -q -b b0; ${init}`)
  for (const value of VALUES) {
    for (const [path, text] of Object.entries(files)) {
      mkdirSync(dirname(join(user.folder, path)), { recursive: true })
      writeFileSync(join(user.folder, path), text.replaceAll('VALUE', `${value}`))
    }
    await user.does(`git checkout -q -b b${value}; git add -A; git commit -qm ${value}; git tag v${value}`)
  }
  await user.does(`git checkout -q b1; ${prepare}; ${command}`)
  return user
}

/** Asks only now and then, because each question takes CPU time from the tool. */
const untilExplained = (user: UserShell, id: string, pattern: RegExp) =>
  expect.poll(() => user.out(`populi explain ${id}`), { interval: 2000 }).toMatch(pattern)

/** Python would use its bytecode of another branch, if the checkouts fall into one second. */
async function runAtHome(mesh: LaptopAndDesk, tool: Tool, order: readonly number[]) {
  const user = await createProject(mesh, tool)
  const outputs = []
  for (const value of order)
    outputs[value - 2] = lastLine(
      await user.out(`git checkout -q b${value}; rm -rf src/*/__pycache__; ${tool.command}`),
    )
  return { outputs, answer: await user.out(`git checkout -q b4; rm -rf src/*/__pycache__; ${tool.ask}`) }
}

describe.each(['allowed', 'forbidden'] as const)('with user namespaces %s', (namespaces) => {
  let mesh: LaptopAndDesk

  beforeAll(async () => {
    mesh = new LaptopAndDesk(namespaces, ENV)
    await mesh.start()
  })
  afterAll(() => mesh.end())

  /** Also types the command that `populi` prints for new commits. */
  async function type(user: UserShell, script: string) {
    const typed = await user.does(script)
    const transcripts = process.env['TRANSCRIPTS']
    const said = `${typed.err}\n${typed.out}`
      .split('\n')
      .filter((line) => /^(populi:| {2}hint:|Task \d)/.test(line))
    if (transcripts)
      appendFileSync(join(transcripts, `${namespaces}.txt`), [`$ ${script}`, ...said, ''].join('\n'))
    for (const [, command = ''] of typed.err.matchAll(/`(git fetch [^`]+)`/g)) await user.does(command)
    return typed.out
  }

  it.each(TOOLS)('$name', { timeout: 900_000 }, async (tool) => {
    const { prepare, command, options = '' } = tool
    const onDesk = (verb: string, script: string) =>
      `populi ${verb} --on desk --files ${options} -- sh -c ${quoteForShell([script])}`
    const user = await createProject(mesh, tool)
    if (namespaces === 'forbidden' && tool.needsMount) {
      const { code, err } = await user.type(onDesk('run', command))
      expect([code, err]).toEqual([4, expect.stringContaining('allow user namespaces for bubblewrap')])
      return
    }
    if (prepare) await type(user, onDesk('run', prepare))
    const alone = await type(user, `git checkout -q b2; ${onDesk('run', command)}`)
    const first = await type(
      user,
      `git checkout -q b3; ${onDesk('submit', `WAIT; ${command}`).replace('WAIT', `'"$WAIT"'`)}`,
    )
    await untilExplained(user, first, /runs on desk/)
    const second = await type(user, `git checkout -q b4; ${onDesk('submit', command)}`)
    await untilExplained(user, second, /has completed|has failed|waits? for (another|the copy)/)
    const hasPassed = (await user.out(`populi explain ${second}`)).includes('has completed')
    await type(user, `touch $GATE; populi wait ${first} ${second}`)

    const outputs = [alone, await user.out(`populi logs ${first}`), await user.out(`populi logs ${second}`)]
    const atHome = await runAtHome(mesh, tool, hasPassed ? [2, 4, 3] : [2, 3, 4])
    expect({ outputs: outputs.map(lastLine), answer: await user.out(tool.ask) }).toEqual(atHome)
  })
})
