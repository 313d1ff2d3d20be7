/** Gathers the facts for the plan of a task's inputs, asks what is open, and puts the result into the task's options. */

import { existsSync } from 'node:fs'
import { join, relative, resolve } from 'node:path'
import { invalidInput, isAtOrBelow, OUTSIDE_FOLDER, readOutsidePaths } from '../../../base/index.ts'
import {
  absolutePath,
  buildRunRequest,
  type Cli,
  canPromptUser,
  type FolderOptions,
  findRepository,
  readEachLines,
  resolveHomeFolder,
  type TaskFlags,
} from '../../../cli/index.ts'
import { printable } from '../../../cli/render/index.ts'
import type { RunRequest } from '../../../node/control/index.ts'
import { FILES_CALLS, type Survey } from '../../files/spec.ts'
import {
  INPUT_LEVELS,
  type InputFacts,
  type InputLevel,
  type InputRow,
  isReadByLibraries,
  LOGIN_PACKAGES,
  listTravellingPaths,
  listVariableTerms,
  planInputs,
  type ShellVariable,
  spellVariable,
} from '../core/plan.ts'
import { findPlanHint, isAccountedFor, listPlanNotices, renderPlan } from '../core/render.ts'
import { classifyVariable } from '../core/variables.ts'
import { StoredAnswers } from './answers.ts'
import { checkHubExpiry } from './hub-expiry.ts'
import type { Login } from './logins.ts'
import { checkProjectFile } from './project-file.ts'

type InputFlags = TaskFlags & {
  readonly inputs?: InputLevel | 'ask'
  readonly dryRun?: boolean
  readonly live?: readonly string[]
  readonly samePath?: boolean
  readonly secret?: readonly string[]
}

/** A project that has one of these words records its commit. */
const GIT_TERMS = ['rev-parse', 'git', 'wandb', 'mlflow', 'sacred']

/** No shell script comes first, which could extend `PYTHONPATH`. */
const STARTS_PYTHON = /^(uv run (-\S+ )*)?(\S*\/)?(python[\d.]*|\S+\.py)( |$)/

interface Plan {
  readonly flags: InputFlags
  readonly request: RunRequest
  readonly facts: Omit<InputFacts, 'logins'> & { readonly logins: readonly Login[] }
  readonly untrusted: readonly string[]
  readonly rows: readonly InputRow[]
}

export async function completeFoundInputs(
  cli: Cli,
  { found }: TaskFlags,
  request: RunRequest,
): Promise<RunRequest> {
  await cli.notices.print(await checkHubExpiry(cli.io, request))
  // What the plan has added stays away from untrusted workers, also if a retry names one.
  return found?.isPrivate ? { ...request, demand: { ...request.demand, trustedOnly: true } } : request
}

export async function planTask(cli: Cli, flags: InputFlags, argv: readonly string[]): Promise<TaskFlags> {
  await checkProjectFile(cli, flags)
  // A server's data belongs to its folder on the worker, and nothing here may replace it.
  if (flags.restart === 'always' || buildRunRequest(cli, flags, argv).folder === undefined) return flags
  const planner = new Planner(cli, flags, argv)
  if (planner.level === 'git' && flags.dryRun !== true) {
    const findHint = async (errors: string): Promise<string | undefined> => {
      const plan = await planner.plan().catch(() => undefined)
      return plan && findPlanHint(plan.rows, plan.facts, errors)
    }
    cli.inputs = { covers: () => false, sections: [], rows: [], findHint }
    return flags
  }
  const plan = await planner.planWithAnswers()
  const { rows, facts, untrusted } = plan
  const covered = rows.filter((row) => row.found && !facts.isForUntrusted && isAccountedFor(row))
  cli.inputs = {
    covers: ({ path }) => covered.some(({ name }) => matchesPattern(name, path)),
    sections: renderPlan(rows, facts).map(([title, lines]) => [title, lines.map(printable)]),
    rows: rows.map(({ kind, name, way, isOpen, namedBy, found }) => ({
      kind,
      name,
      way,
      isOpen,
      namedBy,
      bytes: found?.bytes,
    })),
    findHint: async (errors) => findPlanHint(rows, facts, errors),
  }
  if (flags.dryRun !== true && !cli.json) await cli.notices.print(listPlanNotices(rows, facts, untrusted))
  return applyPlan(plan)
}

/** The scan names many left-out paths by a pattern. */
const matchesPattern = (name: string, pattern: string): boolean =>
  isAtOrBelow(pattern, name) ||
  (pattern.includes('*') &&
    name.endsWith(pattern.slice(pattern.lastIndexOf('*') + 1).replace(/^\/|\/$/g, '')))

class Planner {
  level: InputLevel | undefined
  private readonly cli: Cli
  private readonly flags: InputFlags
  private readonly argv: readonly string[]
  private readonly stored: StoredAnswers
  private ignoresAnswers: boolean

  constructor(cli: Cli, flags: InputFlags, argv: readonly string[]) {
    this.cli = cli
    this.flags = flags
    this.argv = argv
    this.stored = new StoredAnswers(cli.dataDir)
    this.ignoresAnswers = flags.inputs === 'ask'
    this.level =
      flags.inputs === 'ask' ? undefined : (flags.inputs ?? readLevelVariable(cli) ?? this.stored.readLevel())
  }

  async planWithAnswers(): Promise<Plan> {
    const { cli, flags, stored } = this
    let plan = await this.plan()
    const listOpen = (): InputRow[] => plan.rows.filter(({ isOpen }) => isOpen)
    if ((listOpen().length === 0 && flags.inputs !== 'ask') || flags.dryRun === true) return plan
    // Only a command that was typed itself has the keyboard, so no script waits for an answer.
    const keyboard = canPromptUser(cli) ? await cli.io.passedInput(false) : undefined
    if (keyboard === undefined && flags.inputs === 'ask')
      throw invalidInput(
        '--inputs',
        'ask',
        'that only in a command typed at a terminal; a script can use git, project or all',
      )
    if (keyboard === undefined) return plan
    const { askForMachine, askForProject, openPrompter } = await import('./questions.ts')
    const person = openPrompter(cli, keyboard.pieces)
    if (this.level === undefined) {
      const level = await askForMachine(person)
      stored.writeLevel(level)
      this.level = level
    }
    plan = await this.plan(this.level !== 'git')
    if (listOpen().length === 0) return plan
    stored.addToProject(plan.facts.folder, await askForProject(cli, person, listOpen(), plan.facts))
    this.ignoresAnswers = false
    return await this.plan()
  }

  async plan(isThorough = false): Promise<Plan> {
    const { flags, level, cli } = this
    // With `--dataset`, a path with `..` has another place in a copy of the repository.
    const root = (flags.projectFolder ?? flags.dataset?.[0]) ? undefined : findRepository(cli.io)
    const repository = root === absolutePath(cli.io, '.') ? undefined : root
    if (repository === undefined || level === undefined || level === 'git')
      return this.planIn(flags, repository, isThorough)
    const projectFolder = {
      path: repository,
      setup: undefined,
      unmade: [],
      datasets: [],
      typedWith: flags.with,
    }
    const whole = await this.planIn({ ...flags, projectFolder }, repository, isThorough)
    if (whole.isStartIgnored) return this.planIn(flags, undefined, isThorough)
    return whole.facts.isForUntrusted ? this.planIn(flags, repository, isThorough) : whole
  }

  private async planIn(
    flags: InputFlags,
    repository: string | undefined,
    isThorough: boolean,
  ): Promise<Plan & Pick<Survey, 'isStartIgnored'>> {
    const { cli, level } = this
    const { io } = cli
    const request = buildRunRequest(cli, flags, this.argv)
    const {
      path: folder = '',
      inside = '',
      also = [],
      alsoIfThere = [],
      keep = [],
      checkpoint = [],
    } = request.folder ?? {}
    const [cwd, home] = [join(folder, inside), resolveHomeFolder(io)]
    const answers = this.ignoresAnswers ? {} : this.stored.readProject(folder)
    const variables = listShellVariables(cli, listGivenNames(flags, request))
    const loginTerms = Object.values(LOGIN_PACKAGES).flat()
    const datasets = [
      ...(flags.dataset ?? []).map((one) => absolutePath(io, one.replace(/^~(?=\/)/, home))),
      ...(flags.projectFolder?.datasets ?? []).map((one) => resolve(folder, one.replace(/^~(?=\/)/, home))),
    ]
    const envFiles = [flags, flags.projectVariables]
      .flatMap((one) => one?.envFile ?? [])
      .map((one) => absolutePath(io, one))
    // The data set of another machine hides a folder of its name.
    const hidden = [...(flags.dataset ?? []), ...(flags.projectFolder?.datasets ?? [])].map((one) =>
      join(inside, one.replace(/\/+$/, '').replace(/^.*[/:]/, '')),
    )
    const { untrusted, isStartIgnored, ...survey } = await cli.clientOf(FILES_CALLS).survey({
      ...{ folder, inside, home, isThorough },
      argv: request.argv,
      command: [...request.argv, ...Object.values(request.env), ...listArrayWords(flags)],
      variables: listSurveyedVariables(variables),
      terms: [
        ...new Set([
          ...variables.flatMap(({ name }) => listVariableTerms(name)),
          ...loginTerms,
          ...GIT_TERMS,
          'PYTHONPATH',
        ]),
      ],
      also: [also, alsoIfThere, checkpoint].flat(),
      keep: [...keep, ...hidden, ...[...datasets, ...envFiles].map((one) => relative(folder, one))],
      outside: [...readOutsidePaths(request.demand?.resources).paths, ...envFiles],
      datasets,
      lines: flags.each === '-' ? (await readEachLines(io, '-')).join('\n') : undefined,
      decided: Object.keys(answers).map((key) => key.split('\0')[1] ?? ''),
    })
    const live = (flags.live ?? []).map((one) => relative(folder, absolutePath(io, one)))
    const claimed = [inside, also, alsoIfThere, checkpoint, keep, live, hidden].flat()
    const targets = await findUntrustedTargets(cli, flags, request, untrusted)
    const mayLogIn = loginTerms.some((term) => term in survey.terms)
    const logins = mayLogIn ? (await import('./logins.ts')).findLogins(io) : []
    // A `.netrc` may have only other hosts.
    const used = logins.filter(
      (one) => one.packages.some((name) => name in survey.terms) && Object.keys(one.read()).length > 0,
    )
    const facts: Plan['facts'] = {
      ...{ level, answers, folder, cwd, home, repository, claimed, datasets, survey, variables },
      logins: used,
      isForUntrusted: targets.isOnly,
    }
    return { flags, request, facts, untrusted: targets.nodes, rows: planInputs(facts), isStartIgnored }
  }
}

export function readLevelVariable({ io }: Cli): InputLevel | undefined {
  const text = io.env['POPULI_INPUTS']?.trim().toLowerCase()
  const level = INPUT_LEVELS.find((one) => one === text)
  if (text && level === undefined) throw invalidInput('POPULI_INPUTS', text, 'git, project or all')
  return level
}

const listGivenNames = (flags: InputFlags, { env }: RunRequest): string[] => [
  ...Object.keys(env),
  ...[flags, flags.projectVariables].flatMap((one) => [
    ...Object.keys(one?.env ?? {}),
    ...(one?.secret ?? []),
  ]),
]

export const listSurveyedVariables = (variables: readonly ShellVariable[]) =>
  variables
    .filter(({ kind }) => kind === 'ordinary')
    .map(({ name, value }) => ({ name: spellVariable(name), value, isUsed: isReadByLibraries(name) }))

/** @param given the names that options set. */
export function listShellVariables({ io }: Cli, given: readonly string[]): ShellVariable[] {
  return Object.entries(io.env).flatMap(([name, value = '']) => {
    const kind = given.includes(name) ? 'machine' : classifyVariable(name, value)
    return kind === 'machine' ? [] : { name, value, kind }
  })
}

/** The values that members get in their commands. The file of `--each` is read like one that the command names. */
const listArrayWords = ({ grid = [], each }: InputFlags): string[] => [
  ...grid.flatMap(({ values }) => values),
  ...(each === undefined ? [] : [each]),
]

/** A task has one snapshot, so it is made for the untrusted workers only if no other machine could run the task. */
async function findUntrustedTargets(
  cli: Cli,
  { everywhere }: InputFlags,
  { argv, on, demand, machines }: RunRequest,
  untrusted: readonly string[],
): Promise<{ nodes: readonly string[]; isOnly: boolean }> {
  if (untrusted.length === 0 || everywhere) return { nodes: untrusted, isOnly: untrusted.length > 0 }
  const bare = { argv, on, demand, machines, env: {}, cwd: undefined, timeoutMs: undefined }
  const [{ nodes }, members] = await Promise.all([cli.client.plan(bare), cli.client.nodes()])
  const typed = on
    ?.toLowerCase()
    .split(',')
    .map((name) => name.trim())
  const fitting = nodes.flatMap(({ node, eligible, mayWait }) =>
    (typed ? typed.includes(node.toLowerCase()) : eligible || mayWait) ? node : [],
  )
  const isOwnWorker = (node: string): boolean =>
    !untrusted.includes(node) && !members.some(({ nodeId, self }) => self && nodeId === node)
  const targets = fitting.filter((node) => untrusted.includes(node))
  const isShort = typed !== undefined || fitting.filter(isOwnWorker).length < (machines ?? 1)
  return { nodes: targets, isOnly: targets.length > 0 && isShort }
}

function applyPlan({ flags, request, facts, rows }: Plan): TaskFlags {
  const { folder, survey, level, isForUntrusted } = facts
  if (level === undefined || level === 'git' || isForUntrusted) return flags
  const { outside = [], inside = [] } = Object.groupBy(listTravellingPaths(rows), ({ kind }) =>
    kind === 'outside' ? 'outside' : 'inside',
  )
  const pick = (way: string, kind = 'variable'): InputRow[] =>
    rows.filter((one) => one.way === way && one.kind === kind)
  const values = (some: readonly InputRow[]): Record<string, string> =>
    Object.fromEntries(some.map(({ name, value = '' }) => [name, value]))
  const logins = facts.logins.filter(({ name }) => pick('secret', 'login').some((row) => row.name === name))
  const found: FolderOptions['found'] = {
    paths: inside.flatMap(({ name, way }) => (way === 'upload' ? name : [])),
    outside: {
      paths: outside.map(({ name }) => name),
      mounted: outside.flatMap(({ name, needsMount }) => (needsMount ? name : [])),
    },
    datasets: [...inside, ...outside].flatMap(({ kind, name, way, found }) =>
      way === 'dataset'
        ? {
            path: found?.target ?? resolve(folder, name),
            name: kind === 'outside' ? OUTSIDE_FOLDER + name : name,
          }
        : [],
    ),
    watch: 'PYTHONPATH' in survey.terms && !STARTS_PYTHON.test(request.argv.join(' ')) ? 'layer' : 'any',
    needsHome: survey.ownPaths.some(({ isInHome }) => isInHome),
    isPrivate: rows.some(({ kind, way }) => kind !== 'repository' && way !== 'stays'),
    hasHead:
      GIT_TERMS.some((term) => term in survey.terms) &&
      existsSync(join(folder, '.git')) &&
      request.folder?.also.includes('.git') !== true,
  }
  // A mounted outside path brings the folder's own path with it, and its refusal says more.
  const needsOwnPath = survey.ownPaths.length > 0 && !outside.some(({ needsMount }) => needsMount)
  return {
    ...flags,
    ...(needsOwnPath && flags.samePath === undefined && { samePath: true }),
    found,
    exported: values(pick('variable')),
    // A login follows its library's order of sources, in which `HF_PROFILE` overrides an exported token.
    logins: Object.assign(values(pick('secret')), ...logins.map((one) => one.read())),
  }
}
