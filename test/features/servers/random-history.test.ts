/**
 * A user starts and stops one server and moves about in git, with real files processes and real git. To repeat a failure, run with
 * `SEED=<n>`; for more runs, with `SEEDS=<count>`.
 */
import { spawnSync } from 'node:child_process'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { present, Random, serverKeyOf } from '../../../src/base/index.ts'
import { ServerKeys } from '../../../src/features/servers/node/server-key.ts'
import type { RunRequest, TaskView } from '../../../src/node/control/index.ts'
import { type Begun, Household } from '../files/process/household.ts'

const { SEED, SEEDS = 2 } = process.env
const seeds = SEED ? [Number(SEED)] : Array.from({ length: Number(SEEDS) }, (_, at) => at + 1)
const STEPS = 30

const read = (folder: string, name: string): string | undefined =>
  existsSync(join(folder, name)) ? readFileSync(join(folder, name), 'utf8') : undefined

class History {
  readonly home = new Household()
  readonly steps: string[] = []
  private readonly random: Random
  private tasks: TaskView[] = []
  private keys = this.openKeys()
  private running: Begun | undefined
  /** What the server has left in its state file. */
  private left: string | undefined
  /** The edits of the state file that the server has not got. It must get those that were made since its last start. */
  private readonly edits = new Map<string, 'may' | 'must'>()
  private count = 100

  constructor(seed: number) {
    this.random = new Random(seed)
    this.git('init -qb main')
    for (const _ of [1, 2]) {
      for (const name of ['app', 'state']) this.write(this.home.folder, name, 'seed')
      this.commit()
    }
  }

  private openKeys(): ServerKeys {
    const [path, self] = [join(this.home.root, 'servers.json'), { peerId: 'peer', nodeId: 'desk' }]
    return new ServerKeys({ path, self, listTasks: () => this.tasks, existing: (name) => name })
  }

  private pick<Item>(items: readonly Item[]): Item {
    return present(items[this.random.integer(0, items.length - 1)], 'an item')
  }

  private write(folder: string, name: string, author: string): string {
    const content = `${author} ${this.count++}`
    writeFileSync(join(folder, name), content)
    return content
  }

  /** A conflict is resolved by giving up, because a file with conflict markers is an edit. */
  private git(line: string): string {
    const args = ['-c', 'user.name=a', '-c', 'user.email=a@a', ...line.split(' ')]
    const env = { PATH: process.env['PATH'], GIT_CONFIG_NOSYSTEM: '1' }
    const { status, stdout } = spawnSync('git', args, { cwd: this.home.folder, env, encoding: 'utf8' })
    if (status !== 0 && /^(merge|stash pop)/.test(line)) this.git('reset --hard')
    return stdout
  }

  private commit(): void {
    this.git('add -A')
    this.git(`commit -m ${this.count++}`)
  }

  private async stop(): Promise<Begun | undefined> {
    const { running } = this
    if (running === undefined) return undefined
    await this.home.end(running)
    this.running = undefined
    const end = { state: 'cancelled', ranMs: 1, endedUnixMs: this.count++ }
    this.tasks = this.tasks.map((one) => (one.taskId === running.task ? Object.assign(one, end) : one))
    return running
  }

  /** @param key that of the task which is repeated. */
  async start(key?: string, sameCodeAs?: string): Promise<void> {
    const { home, edits } = this
    const demand = { resources: { restart: 'always', ...(key && { server: key }) } }
    const typed = {
      name: 'web',
      on: 'nas',
      argv: [String(this.count)],
      folder: { path: home.folder },
      demand,
    }
    const request = this.keys.assign(typed as unknown as RunRequest)
    const server = present(serverKeyOf(request.demand?.resources), 'the key')
    const serverCommits = [...(request.folderSeen?.serverCommits ?? [])]
    const { task, git } = await home.submit({
      serverCommits,
      sameCodeAs,
      submission: { request: '{}', members: 0 },
    })
    await this.stop()
    this.running = await home.begin('nas', { task, server })
    const view = {
      taskId: task,
      name: 'web',
      node: 'nas',
      server,
      state: 'running',
      createdUnixMs: this.count++,
    }
    this.tasks.push({ ...view, folder: { path: home.folder, git } } as unknown as TaskView)

    const { folder } = this.running
    const [found, own = ''] = [read(folder, 'state'), read(home.folder, 'state')]
    const edit = sameCodeAs ? undefined : edits.get(own)
    const allowed = edit === 'must' ? [own] : edit === 'may' ? [own, this.left] : [this.left ?? own]
    expect(allowed, this.steps.join('\n')).toContain(found)
    if (!sameCodeAs) expect(read(folder, 'app'), this.steps.join('\n')).toBe(read(home.folder, 'app'))
    for (const one of edits.keys()) edits.set(one, 'may')
    edits.delete(found ?? '')
    this.left = this.left && this.random.integer(0, 2) === 0 ? found : this.write(folder, 'state', 'data')
  }

  async step(): Promise<void> {
    const { home, running, tasks } = this
    const last = tasks.at(-1)
    const commits = (): string[] => this.git('rev-list --branches --topo-order').trim().split('\n')
    const inGit = ['stash', 'stash -u', 'stash pop', 'reset --hard', 'checkout main', 'merge main']
    const actions: Record<string, () => unknown> = {
      submit: () => this.start(),
      restart: () => this.start(last?.server),
      'cancel, retry': async () => {
        await actions['cancel']?.()
        await this.start(last?.server)
      },
      'retry --same-code': () => last && this.start(last.server, this.pick(tasks).taskId),
      cancel: async () => (await this.stop()) && running && home.fetch(running),
      'files --get': () => running && home.peek(running),
      'edit the code': () => this.write(home.folder, 'app', 'code'),
      // With the size of the server's file and in the same millisecond, it would pass for that file.
      'edit the state': () => this.edits.set(this.write(home.folder, 'state', 'edited'), 'must'),
      'git commit': () => this.commit(),
      'git checkout COMMIT': () => this.git(`checkout -b b${this.count++} ${this.pick(commits())}`),
      ...Object.fromEntries(inGit.map((line) => [`git ${line}`, () => this.git(line)])),
      'the journal forgets, and the node restarts': () => {
        this.keys.recordNames()
        this.tasks = tasks.filter(({ state }) => state === 'running')
        this.keys = this.openKeys()
      },
    }
    const name = this.pick([...Object.keys(actions), 'restart', 'restart', 'git stash pop'])
    this.steps.push(`${read(home.folder, 'state')} here, ${this.left} there: ${name}`)
    await actions[name]?.()
  }
}

const hasGit = spawnSync('git', ['--version']).status === 0

it.runIf(hasGit).each(seeds)(
  'seed %i: a server never finds older data, and finds each edit',
  async (seed) => {
    const history = new History(seed)
    // Version 0.5 gave a second server with the same name a random key.
    await history.start(seed % 2 === 0 ? 'f'.repeat(32) : undefined)
    for (let step = 0; step < STEPS; step++) await history.step()
    await history.start()
  },
)
