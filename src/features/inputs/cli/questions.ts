/** The questions about inputs: for the machine, for a project, and for the options of its file. */

import type { Cli } from '../../../cli/index.ts'
import { printable } from '../../../cli/render/index.ts'
import { askYesOrNo, TerminalPrompter, type UserPrompter } from '../../../cli/setup/index.ts'
import type { InputFacts, InputRow, Way } from '../core/plan.ts'
import { formatPath, orderQuestion, parseRowNumbers, renderQuestion } from '../core/render.ts'

const USUAL_COLUMNS = 80

export const openPrompter = (cli: Cli, keys: AsyncIterable<Uint8Array>): UserPrompter =>
  new TerminalPrompter(cli, 'the command', keys)

export async function askForMachine(person: UserPrompter): Promise<'git' | 'project'> {
  await person.tell(
    [
      'A command often needs more than git would commit. Your own machines can also',
      'get the whole repository, its small ignored files, the paths that you type,',
      'and the variables and functions that your shell exports, except tokens. This',
      'holds for all projects and scripts, until you change it with `--inputs ask`.\n',
    ].join('\n'),
  )
  return (await askYesOrNo(person, 'May they?', true)) ? 'project' : 'git'
}

export async function askForProjectFile(person: UserPrompter, paths: readonly string[]): Promise<boolean> {
  const lines = paths.map((path) => `  ${printable(path)}\n`)
  await person.tell(`populi.project.toml sends this from outside the project:\n${lines.join('')}`)
  return await askYesOrNo(person, 'May it?', true)
}

export async function askForProject(
  { io }: Cli,
  person: UserPrompter,
  open: readonly InputRow[],
  facts: InputFacts,
): Promise<Record<string, Way>> {
  const rows = orderQuestion(open)
  const selected = new Set(rows.filter(({ isPreselected }) => isPreselected))
  const columns = io.stderr.columns || USUAL_COLUMNS
  let showsAll = false
  await person.tell(
    `\nWhat may your own machines also get for ${printable(formatPath(facts.folder, facts))}?\n`,
  )
  for (let isChanged = true; ;) {
    const lines = isChanged ? renderQuestion(rows, selected, facts, { columns, showsAll }) : []
    await person.tell(lines.map((line) => `${printable(line)}\n`).join(''))
    const text = (await person.ask('Enter accepts; numbers change rows, or "none": '))
      .toLowerCase()
      .replaceAll('"', '')
    if (/^(y|yes)?$/.test(text))
      return Object.fromEntries(rows.map((row) => [row.key, selected.has(row) ? row.offer : 'stays']))
    const changed = text === 'list' ? [] : parseRowNumbers(text, rows.length)
    showsAll ||= text === 'list'
    isChanged = changed !== undefined || /^(n|no|none|all)$/.test(text)
    if (text === 'all') for (const row of rows) selected.add(row)
    else if (changed === undefined && isChanged) selected.clear()
    for (const row of changed?.flatMap((at) => rows[at] ?? []) ?? [])
      if (!selected.delete(row)) selected.add(row)
    if (!isChanged)
      await person.tell(`Type numbers from 1 to ${rows.length}, such as 1 or 1-${rows.length}.\n`)
  }
}
