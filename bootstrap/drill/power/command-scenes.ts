/** Cuts during commands that write files themselves: copies, backups, settings and secrets. */
import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Cut } from './cut.ts'
import { digest } from './training.ts'
import { drawInputs, drawText, UserFolder } from './user-folder.ts'

const PASSPHRASE = 'a passphrase for the drill\n'

export const cutCopy = (direction: 'out' | 'in') => async (cut: Cut) => {
  const { random, plan } = cut
  const { laptop, desk } = cut.machines
  const isOut = direction === 'out'
  const source = new UserFolder(cut.userPath(isOut ? laptop : desk, 'source'))
  const target = new UserFolder(cut.userPath(isOut ? desk : laptop, 'target'))
  const copy = () =>
    laptop.cli(['cp', `${isOut ? '' : 'desk:'}${source.path}/.`, `${isOut ? 'desk:' : ''}${target.path}/`])
  target.save([...drawInputs(random, plan)].filter(() => random.float() < 0.5))
  if (plan.isRepeat) {
    source.save(drawInputs(random, plan))
    await copy()
    target.expectNew('after the earlier copy', source.files)
  }
  source.save([...drawInputs(random, plan), ['new/folder/notes', drawText(random, 100)]])
  const { isAcknowledged, succeeds } = await cut.interrupt(25 + 3 * plan.smallFiles, copy)
  if (isAcknowledged) target.expectNew('after the cut', source.files)
  else target.expectOldOrNew('after the cut', source.files)
  await cut.switchAllOn()
  cut.step = 'the copy is continued'
  if (!(await succeeds)) await copy()
  target.expectNew('after the continued copy', source.files)
  target.expectNothingElse()
  source.expectOldOrNew('at the source')
  await expectTaskRuns(cut)
}

export async function cutBackup(cut: Cut): Promise<void> {
  const { victim } = cut
  const folder = new UserFolder(cut.userPath(victim, 'backups'))
  const type = (...args: readonly string[]) =>
    victim.cli([...args, join(folder.path, 'mesh'), '--passphrase-file', '-'], PASSPHRASE)
  if (cut.plan.isRepeat) await type('backup')
  const older = folder.read('mesh')
  const { isAcknowledged } = await cut.interrupt(6, () => type('backup'))
  if (folder.read('mesh') === older) assert(!isAcknowledged, 'the acknowledged backup is lost')
  else await type('restore', '--check')
  await cut.switchAllOn()
  await expectTaskRuns(cut)
}

/** Changes a line of `populi.toml` or a kill switch, neither of which the other scenes depend on. */
export async function cutSetting(cut: Cut): Promise<void> {
  const { victim, random, plan } = cut
  const command = random.float() < 0.5 ? ['wakeable'] : ['switch', 'join']
  const [older, newer] = random.float() < 0.5 ? (['on', 'off'] as const) : (['off', 'on'] as const)
  const file = join(victim.dataDir, 'populi.toml')
  const comment = `# The user's own line ${plan.seed}\n`
  writeFileSync(file, comment, { flag: 'a', flush: true })
  const read = async () => {
    const { wakeable, switches } = JSON.parse(await victim.cli([...command, '--json']))
    return (wakeable ?? switches[0].on) ? 'on' : 'off'
  }
  await victim.cli([...command, older])
  const { isAcknowledged } = await cut.interrupt(6, () => victim.cli([...command, newer]))
  assert(readFileSync(file, 'utf8').includes(comment), "populi.toml has lost the user's own line")
  await cut.switchAllOn()
  expectValue(`populi ${command.join(' ')}`, await read(), isAcknowledged ? [newer] : [older, newer])
  await expectTaskRuns(cut)
}

/** Creates, replaces or removes a secret, and gives it to a task. */
export async function cutSecret(cut: Cut): Promise<void> {
  const { victim, random, plan } = cut
  const name = `TOKEN_${plan.seed}`
  const older = random.float() < 0.7 ? drawText(random, 40) : undefined
  const newer = older === undefined || random.float() < 0.7 ? drawText(random, 40) : undefined
  const store = (value?: string) => victim.cli(['secret', value ? 'set' : 'remove', name], value)
  if (older !== undefined) await store(older)
  const { isAcknowledged } = await cut.interrupt(6, () => store(newer))
  await cut.switchAllOn()
  const options = (await victim.cli(['secret', 'list', '--json'])).includes(`"${name}"`)
    ? ['--secret', name]
    : []
  const script = `printf %s "$${name}" | sha256sum | cut -c 1-16`
  const found = await victim.cli(['run', '--on', 'desk', ...options, '--', 'sh', '-c', script])
  expectValue(
    'the digest of the secret',
    found.trim(),
    (isAcknowledged ? [newer] : [older, newer]).map(digest),
  )
}

async function expectTaskRuns(cut: Cut): Promise<void> {
  cut.step = 'the next task'
  const on = cut.victim.name === 'nas' ? 'nas' : 'desk'
  const output = await cut.machines.laptop.cli(['run', '--on', on, '--', 'echo', 'next'])
  expectValue('the output of the next task', output.trim(), ['next'])
}

function expectValue(what: string, found: unknown, allowed: readonly unknown[]): void {
  assert(allowed.includes(found), `${what} is ${found} instead of ${allowed.join(' or ')}`)
}
