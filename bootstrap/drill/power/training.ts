/** The user's project, and one task in it. The results depend on every byte that the command finds. */
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Cut } from './cut.ts'
import { drawInputs, drawText, type Files, UserFolder } from './user-folder.ts'

export const CHECKPOINT = 'last/state'
const MEMBERS = ['1', '2', '3']

/** It syncs only its checkpoint. That is dated back, which saves the ten seconds until it counts as complete. */
const SCRIPT = `set -e
unset LD_PRELOAD
export LC_ALL=C
name=$1 kind=$2 outputs=$3 outside=$4/$1
await() { until [ -e "$outside.$1" ]; do sleep 0.1; done; }
digest() { cat "$@" | sha256sum | cut -c 1-16; }

digest ${CHECKPOINT} >> "$outside.starts"
if [ $kind = checkpoint ]; then
  await save
  if [ "$(head -n 1 ${CHECKPOINT})" != $name ]; then
    { echo $name; cat in/large; } > draft
    touch -d '11 seconds ago' draft
    sync draft
    mv draft ${CHECKPOINT}
    sync last
  fi
  echo $name >> train.log
fi
await end
if [ $kind = array ]; then
  row=$name-$POPULI_ARRAY_INDEX,$(digest in/*)
else
  row=$name,$(digest in/* model.pt results.csv)
fi
mkdir -p out$POPULI_ARRAY_INDEX
for at in $(seq $outputs); do echo $row $at > out$POPULI_ARRAY_INDEX/$at; done
{ echo $row; cat in/large; } > model$POPULI_ARRAY_INDEX.pt
echo $row >> results.csv
echo $name is done
`

export const digest = (text = ''): string => createHash('sha256').update(text).digest('hex').slice(0, 16)

export function createProject(cut: Cut): UserFolder {
  const { random, plan, machines } = cut
  const project = new UserFolder(cut.userPath(machines.laptop, 'project'))
  project.save([
    ['train.sh', SCRIPT],
    ['model.pt', drawText(random, plan.largeBytes)],
    ['results.csv', `name,digest\nyesterday,${plan.seed}\n`],
    ['train.log', 'yesterday\n'],
    [CHECKPOINT, `yesterday ${plan.seed}\n`],
    ...drawInputs(random, plan),
  ])
  return project
}

const OPTIONS = {
  plain: [],
  checkpoint: ['--checkpoint', 'last'],
  array: ['--array', MEMBERS.join(',')],
} as const

export class Training {
  readonly name: string
  readonly project: UserFolder
  /** Known once the submission is acknowledged. */
  id: string | undefined
  private readonly cut: Cut
  private readonly kind: keyof typeof OPTIONS
  private readonly submitted: Files

  constructor(cut: Cut, project: UserFolder, name: string, kind: keyof typeof OPTIONS = 'plain') {
    this.cut = cut
    this.project = project
    this.name = `${name}-${cut.plan.seed}`
    this.kind = kind
    this.submitted = new Map(project.files)
  }

  async submit(): Promise<void> {
    const { keeper } = this.cut.plan
    const options = ['--json', '--keeper', keeper === 'laptop' ? 'here' : keeper, '--retries', '1']
    this.id = JSON.parse(await this.type('submit', ...options, ...this.arguments)).taskId
  }

  async run(): Promise<void> {
    await this.type('run', ...this.arguments)
  }

  /** Types a command in the project. */
  type(...args: readonly string[]): Promise<string> {
    this.cut.step = `populi ${args[0]} of ${this.name}`
    return this.cut.machines.laptop.cli(args, '', this.project.path)
  }

  /** Lets the command go on to this step. */
  allow(step: 'save' | 'end'): void {
    writeFileSync(join(this.cut.outside, `${this.name}.${step}`), '')
  }

  /** For each start of the command, the digest of the checkpoint that it found. */
  get starts(): readonly string[] {
    const path = join(this.cut.outside, `${this.name}.starts`)
    return existsSync(path) ? readFileSync(path, 'utf8').split('\n').slice(0, -1) : []
  }

  get checkpoint(): string {
    return `${this.name}\n${this.submitted.get('in/large')}`
  }

  expectOldOrNew(when: string): void {
    this.project.expectOldOrNew(when, ...this.listVersions(listOrders(this.members)))
  }

  expectResults(when: string): void {
    const orders = listOrders(this.members).filter(({ length }) => length === this.members.length)
    this.project.expectNew(when, ...this.listVersions(orders))
  }

  /** Lets the command end, and checks its results. */
  async finish(): Promise<void> {
    this.allow('save')
    this.allow('end')
    await this.type('wait', this.id ?? this.name)
    this.expectResults(`after populi wait ${this.name}`)
  }

  async expectOutput(): Promise<void> {
    const output = await this.type('logs', this.id ?? this.name)
    assert(output.includes(`${this.name} is done\n`), `the log of the task is ${JSON.stringify(output)}`)
  }

  private get members(): readonly string[] {
    return this.kind === 'array' ? MEMBERS : ['']
  }

  private get arguments(): readonly string[] {
    const { name, kind, cut } = this
    const command = ['sh', 'train.sh', name, kind, `${cut.plan.smallFiles}`, cut.outside]
    return ['--files', '--on', 'desk', '--name', name, ...OPTIONS[kind], '--', ...command]
  }

  /** An attempt with checkpoints may find the line that the last one has logged. */
  private listVersions(orders: readonly (readonly string[])[]): readonly Files[] {
    if (this.kind !== 'checkpoint') return orders.map((order) => this.computeResults(order))
    return this.starts.map((_, at) => {
      const log = `${this.submitted.get('train.log')}${`${this.name}\n`.repeat(at + 1)}`
      return new Map([
        ...this.computeResults(this.members),
        [CHECKPOINT, this.checkpoint],
        ['train.log', log],
      ])
    })
  }

  /** What these members make, if their results arrive in this order. */
  private computeResults(members: readonly string[]): Files {
    const { name, kind, submitted } = this
    const inputs = [...submitted.keys()].filter((path) => path.startsWith('in/')).sort()
    const read = kind === 'array' ? inputs : [...inputs, 'model.pt', 'results.csv']
    const seen = digest(read.map((path) => submitted.get(path)).join(''))
    const results = new Map<string, string>()
    let table = submitted.get('results.csv') ?? ''
    for (const member of members) {
      const row = `${name}${member && `-${member}`},${seen}`
      table += `${row}\n`
      results.set(`model${member}.pt`, `${row}\n${submitted.get('in/large')}`)
      for (let at = 1; at <= this.cut.plan.smallFiles; at++)
        results.set(`out${member}/${at}`, `${row} ${at}\n`)
    }
    return results.set('results.csv', table)
  }
}

/** All orders of one or more of the members. */
const listOrders = (members: readonly string[]): string[][] =>
  members.flatMap((first) => [
    [first],
    ...listOrders(members.filter((other) => other !== first)).map((rest) => [first, ...rest]),
  ])
