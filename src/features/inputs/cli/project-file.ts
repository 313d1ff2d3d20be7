/** Keeps the options of a cloned project's file from reaching for what only its user may send. */

import { realpathSync, statSync } from 'node:fs'
import { resolve } from 'node:path'
import { CodedError, isAtOrBelow, quoteForShell, tryOrUndefined } from '../../../base/index.ts'
import { type Cli, canPromptUser, resolveHomeFolder, type TaskFlags } from '../../../cli/index.ts'
import { StoredAnswers } from './answers.ts'

interface OutsideValue {
  readonly option: string
  readonly value: string
  readonly path: string
  readonly real: string
}

/**
 * Scripts rely on data sets, env files and linked folders from outside being sent. A person is asked first.
 * @throws CodedError `project.invalid`
 */
export async function checkProjectFile(
  cli: Cli,
  flags: TaskFlags & { readonly dryRun?: boolean },
): Promise<void> {
  const root = flags.projectFolder?.path
  if (root === undefined) return
  const home = resolveHomeFolder(cli.io)
  const refuse = ({ option, value, path, real }: OutsideValue): CodedError =>
    new CodedError('project.invalid', {
      path: `${root}/populi.project.toml`,
      key: option.slice(2),
      got: value,
      accepts: `a path in the project; ${real} leaves this machine only if you type \`${quoteForShell([option, path])}\``,
    })
  const outside = listOutsideValues(flags, root, home)
  for (const one of outside) {
    const isLinkedFile = tryOrUndefined(
      () => isAtOrBelow(realpathSync(resolve(one.path, '..')), root) && statSync(one.path).isFile(),
    )
    if (
      (one.option === '--with' && isLinkedFile) ||
      one.real.startsWith(`${home}/.`) ||
      isAtOrBelow(home, one.real)
    )
      throw refuse(one)
  }
  if (outside.length === 0 || flags.dryRun === true || !canPromptUser(cli)) return
  const stored = new StoredAnswers(cli.dataDir)
  const [answers, keyOf] = [stored.readProject(root), ({ real }: OutsideValue): string => `option\0${real}`]
  const open = outside.filter((one) => answers[keyOf(one)] === undefined)
  const keyboard = open.length > 0 ? await cli.io.passedInput(false) : undefined
  if (keyboard === undefined || open[0] === undefined) return
  const { askForProjectFile, openPrompter } = await import('./questions.ts')
  const paths = open.map(({ real }) => real)
  if (!(await askForProjectFile(openPrompter(cli, keyboard.pieces), paths))) throw refuse(open[0])
  stored.addToProject(root, Object.fromEntries(open.map((one) => [keyOf(one), 'upload'])))
}

function listOutsideValues(
  { projectFolder, projectVariables, with: also = [] }: TaskFlags,
  root: string,
  home: string,
): OutsideValue[] {
  const { datasets = [], typedWith = [] } = projectFolder ?? {}
  return [
    ...also.slice(0, also.length - typedWith.length).map((value) => ({ option: '--with', value })),
    ...datasets.map((value) => ({ option: '--dataset', value })),
    ...(projectVariables?.envFile ?? []).map((value) => ({ option: '--env-file', value })),
  ].flatMap(({ option, value }) => {
    const path = resolve(root, value.replace(/^~(?=\/|$)/, home))
    const real = tryOrUndefined(() => realpathSync(path)) ?? path
    return isAtOrBelow(real, root) ? [] : { option, value, path, real }
  })
}
