/** The shell of a user in a new project folder. `populi` talks to the node, and `R` stands for `populi run --on attic --files --`. */

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { text } from 'node:stream/consumers'
import { expect } from 'vitest'
import { KEEP_FUNCTIONS } from '../../../bootstrap/release/launcher.ts'
import { CLI, DemoNode } from '../../../bootstrap/testbeds/demo-node.ts'

const TODAY = CLI
const GIT_USER = {
  GIT_AUTHOR_NAME: 'a',
  GIT_AUTHOR_EMAIL: 'a@a',
  GIT_COMMITTER_NAME: 'a',
  GIT_COMMITTER_EMAIL: 'a@a',
}

/** One command, in which a shell would expand nothing. */
const PLAIN_COMMAND = /^populi(?: [\w./:=,@%+-]+| '[^']*')+$/

export class UserShell {
  readonly folder: string
  private readonly dataDir: string
  private readonly env: NodeJS.ProcessEnv

  constructor(node: DemoNode, env: Readonly<Record<string, string>> = {}) {
    this.dataDir = node.dataDir
    const root = dirname(node.dataDir)
    const own = mkdtempSync(join(root, 'user-'))
    const bin = join(own, 'bin')
    this.folder = join(own, 'project')
    for (const folder of [bin, this.folder]) mkdirSync(folder)
    const populi = `exec '${process.execPath}' '${TODAY}' --data-dir '${node.dataDir}'`
    writeFileSync(join(bin, 'populi'), `#!/bin/sh\n${KEEP_FUNCTIONS}\n${populi} "$@"\n`, { mode: 0o755 })
    writeFileSync(join(bin, 'R'), `#!/bin/sh\n${populi} run --on attic --files -- "$@"\n`, { mode: 0o755 })
    const all = { NODE_COMPILE_CACHE: join(root, 'compile-cache'), ...process.env, ...GIT_USER, ...env }
    this.env = { ...all, PATH: `${bin}:${env['PATH'] ?? process.env['PATH']}` }
  }

  /** Stops at the first command that fails. */
  async type(script: string): Promise<{ code: number; out: string; err: string }> {
    const words = PLAIN_COMMAND.test(script) ? (script.match(/'[^']*'|\S+/g) ?? []) : []
    const args = words.slice(1).map((word) => word.replaceAll("'", ''))
    const { dataDir, folder: cwd, env } = this
    const result = await DemoNode.callInProcess?.({ dataDir, args, input: '', cwd, env })
    if (result !== undefined) return { ...result, code: Number(result.code), out: result.out.trimEnd() }
    const child = spawn('bash', ['-ec', `set -o pipefail; ${script}`], {
      cwd: this.folder,
      env: this.env,
      stdio: ['ignore', 'pipe', 'pipe'],
    })
    const [out, err, [code]] = await Promise.all([
      text(child.stdout),
      text(child.stderr),
      once(child, 'close'),
    ])
    return { code, out: out.trimEnd(), err }
  }

  /** The same for a script that has to succeed. */
  async does(script: string): Promise<{ out: string; err: string }> {
    const typed = await this.type(script)
    expect(typed.code, `${script}\n${typed.out}\n${typed.err}`).toBe(0)
    return typed
  }

  async out(script: string): Promise<string> {
    return (await this.does(script)).out
  }

  /** Repeats the script until it prints this. Each try starts processes, which would take a core from the nodes without a pause. */
  async until(script: string, printed: string | RegExp): Promise<void> {
    await expect.poll(async () => (await this.type(script)).out, { interval: 500 }).toMatch(printed)
  }
}
