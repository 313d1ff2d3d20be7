/** `populi doctor`: finds what is wrong, and names the command that fixes it. */

import { type Command, Option } from 'commander'
import { CodedError, invalidInput } from '../../../base/index.ts'
import {
  adaptErrorToDataDir,
  addCommand,
  type Cli,
  captureLocalGpus,
  currentUserName,
  EXIT_FAILED,
  writeBugReportFile,
} from '../../../cli/index.ts'
import { ago, formatErrorSentences, joinWithAnd, printable } from '../../../cli/render/index.ts'
import type { StatusView } from '../../../node/control/index.ts'
import { isWsl } from '../../../os/index.ts'
import { sleepRuleAdvice } from '../polkit-rules.ts'
import { DOCTOR_CALLS } from '../spec.ts'
import { type DoctorFacts, type Finding, findingFromError, listMachines } from './finding.ts'
import { collectFindings } from './findings.ts'
import { adaptFindingsToMacos } from './macos-findings.ts'
import { deniedFolderNotices, mountNotices } from './owner-advice.ts'
import {
  describeRelayedPairs,
  findRefusedProbe,
  findTailscaleRelay,
  isKnownToBeCutOff,
  isPeerRunning,
  isThisMachineLaptop,
  mayBeOnOtherNetwork,
} from './path-findings.ts'
import type { TestResult } from './self-test/index.ts'
import { checkWslMachine, wslNotices } from './wsl-findings.ts'

const LEADER_POLLS = 10
const LEADER_POLL_MS = 500

/** The answer of `populi doctor --json`. */
interface Diagnosis {
  readonly findings: readonly Finding[]
  /** Human-readable descriptions of the checks that ran. */
  readonly checked: readonly string[]
  /** Skipped checks with their reasons, and warnings that leave the exit code at 0. */
  readonly notes: readonly string[]
}

interface DoctorOptions {
  readonly report?: string
  readonly test?: true
  readonly allocate?: string
}

export function addDoctorCommand(cli: Cli, program: Command): void {
  addCommand(cli, program, 'doctor', {
    group: 'mesh',
    summary: 'find what is wrong with a machine or its connections',
    description:
      'The command checks this machine and its connections to all other nodes, in both directions. With a node, it checks that one in more detail. For each problem it prints the command that fixes it. Without --test it changes nothing. Its exit code is 1 when something is wrong.',
    examples: ['populi doctor', 'populi doctor attic', 'populi doctor --test --report populi-report.json'],
    run: async ({ report, test, allocate }: DoctorOptions, [about]) => {
      if (allocate !== undefined)
        return (await import('./self-test/index.ts')).holdAllocation(cli, Number(allocate))
      const { facts, ...found } = await diagnose(cli, about)
      const tests = test && facts ? await runTests(cli, facts) : undefined
      const diagnosis = addTestResults(found, tests)
      if (report !== undefined) await writeReport(cli, report, diagnosis, facts, tests)
      if (diagnosis.findings.length > 0) cli.exitCode = EXIT_FAILED
      const wrote =
        report === undefined ? '' : `Wrote ${printable(report)}. You can read it before you send it.\n`
      await cli.answer(diagnosis, () => renderDiagnosis(cli, diagnosis) + wrote)
    },
  })
    .argument('[node]', 'as `populi nodes` lists it')
    .option('--test', 'also prove the machine with real tasks: files, a cancel, and each idle NVIDIA GPU')
    .addOption(new Option('--allocate <gpus>', 'the command of the GPU task of --test').hideHelp())
    .option('--report <file>', 'also write a new file for a bug report, without secrets, names and addresses')
}

/** @throws CodedError `input.invalid` if the role of this machine does not allow the test. */
async function runTests(cli: Cli, { about, status }: DoctorFacts): Promise<readonly TestResult[]> {
  const { nodeId, role = 'admin', remoteExecute } = status
  const node = about ?? nodeId
  const isSelf = node === nodeId
  if (role !== 'admin' && !(isSelf && role === 'submitter'))
    throw invalidInput(
      'option',
      '--test',
      `a machine with the role admin; type \`populi doctor --test ${node}\` there`,
    )
  if (isSelf && remoteExecute.reason === 'worker_runs_no_commands')
    return [
      {
        kind: 'files',
        outcome: 'skipped',
        text: 'No task was tested, because this machine runs no commands.',
      },
    ]
  const { testMachine } = await import('./self-test/index.ts')
  return testMachine({ cli, node, isSelf })
}

function addTestResults(
  { findings, checked, notes }: Diagnosis,
  tests: readonly TestResult[] = [],
): Diagnosis {
  const textsOf = (wanted: TestResult['outcome']): string[] =>
    tests.flatMap(({ outcome, text }) => (outcome === wanted && text ? text : []))
  const failures = tests.flatMap(({ finding }) => finding ?? [])
  return {
    findings: [...findings, ...failures.filter(({ hint }) => !findings.some((one) => one.hint === hint))],
    checked: [...checked, ...textsOf('passed')],
    notes: [...notes, ...textsOf('skipped')],
  }
}

async function writeReport(
  cli: Cli,
  path: string,
  { findings }: Diagnosis,
  facts: DoctorFacts | undefined,
  results: readonly TestResult[] | undefined,
): Promise<void> {
  const { buildDoctorReport } = await import('./report.ts')
  // Leave out the GPUs if the settings cannot be read. That problem is already a finding, and must not prevent the report.
  const gpus = await captureLocalGpus(cli).catch((thrown: unknown) => {
    if (!(thrown instanceof CodedError)) throw thrown
  })
  const tests = results?.map(({ kind, outcome, call, code }) => ({ kind, outcome, call, code }))
  await writeBugReportFile(cli, '--report', path, { ...buildDoctorReport(findings, facts), gpus, tests })
}

async function diagnose(cli: Cli, about: string | undefined): Promise<Diagnosis & { facts?: DoctorFacts }> {
  let status: StatusView
  try {
    status = await cli.client.status()
  } catch (thrown) {
    if (!(thrown instanceof CodedError)) throw thrown
    const findings = [await whyUnanswered(cli, thrown), ...(await wslFindingsAtRest())]
    return { findings, checked: ['the node of this machine'], notes: [] }
  }
  const first = await examine(cli, about, status)
  // If peers are reachable, wait briefly for a leader: a node that has just started may not know it yet.
  const mayBeStarting = first.examined.members.some(({ there }) =>
    there.some(({ outcome }) => outcome === 'works'),
  )
  for (let polls = 0; polls < LEADER_POLLS; polls++) {
    if (!mayBeStarting || status.authority.leader !== undefined) break
    await cli.io.pause(LEADER_POLL_MS)
    status = await cli.client.status()
  }
  const facts =
    status.authority.leader === first.status.authority.leader ? first : await examine(cli, about, status)
  const { findSettingsError } = await import('../node/at-rest.ts')
  const flaw = findSettingsError(cli.dataDir, cli.features)
  const findings = [
    ...collectFindings(facts),
    ...(flaw === undefined ? [] : [findingFromError(status.nodeId, flaw)]),
  ]
  return { findings, checked: checkedText(facts), notes: noticesOf(facts, findings), facts }
}

async function examine(
  cli: Cli,
  about: string | undefined,
  status: DoctorFacts['status'],
): Promise<DoctorFacts> {
  const [nodes, examined, service, switched] = await Promise.all([
    cli.client.nodes(),
    cli.clientOf(DOCTOR_CALLS).doctor({ node: about }),
    serviceOf(cli),
    cli.client.switches({}),
  ])
  const [only] = examined.members
  return {
    status,
    nodes,
    examined,
    service,
    isMeshOff: switched.switches.some(({ name, on }) => name === 'mesh' && !on),
    about: about === undefined ? undefined : (only?.node ?? status.nodeId),
    user: currentUserName(cli.io),
    nowUnixMs: cli.io.now(),
  }
}

/** Finds out why the local node does not answer. The underlying cause is more useful than "no node is running", because it needs its own fix. */
async function whyUnanswered(cli: Cli, error: CodedError): Promise<Finding> {
  const here = 'this machine'
  if (error.code !== 'node.not_running') return findingFromError(here, await adaptErrorToDataDir(cli, error))
  const service = await serviceOf(cli)
  if (typeof service === 'object' && service.failure !== undefined) {
    const next = 'correct the cause, then run `populi service install` again'
    const details = { reason: service.failure, next, log: service.log }
    return findingFromError(here, new CodedError('service.not_started', details))
  }
  const { findStartupBlocker } = await import('../node/at-rest.ts')
  const blocker = (await findStartupBlocker(cli.dataDir, cli.features)) ?? error
  return findingFromError(here, await adaptErrorToDataDir(cli, CodedError.fromShape(blocker)))
}

/** Checks the WSL2 settings, which are the likeliest reason why no node runs under WSL2. */
async function wslFindingsAtRest(): Promise<readonly Finding[]> {
  if (!isWsl()) return []
  const { readWslSettings } = await import('../node/wsl.ts')
  return checkWslMachine({ ...(await readWslSettings()), node: 'this machine', trials: [] })
}

/** Reads the status of this node's service. A service with another data directory is ignored, because it runs a different node. */
async function serviceOf({ deps, dataDir }: Cli): Promise<DoctorFacts['service']> {
  if (deps.service.blocker() !== undefined) return undefined
  const view = await deps.service.status()
  if (view === undefined) return 'none'
  return view.dataDir === dataDir ? view : undefined
}

function renderDiagnosis({ display: { paint } }: Cli, { findings, checked, notes }: Diagnosis): string {
  const problems = findings.map(
    (one) => `${paint('red', printable(one.node))}: ${printable(formatErrorSentences(one))}\n`,
  )
  const result = findings.length === 0 ? [`${paint('green', 'Nothing is wrong.')}\n`] : []
  return [
    ...problems,
    ...result,
    `Checked: ${printable(checked.join('; '))}.\n`,
    ...notes.map((notice) => `${printable(notice)}\n`),
  ].join('')
}

/** Lists the checks that ran, so that the user knows what "Nothing is wrong" covers. */
function checkedText({ examined, about, status }: DoctorFacts): readonly string[] {
  const both = examined.members.filter(({ back }) => back !== undefined).map(({ node }) => node)
  const close = examined.members.some(({ machine }) => machine !== undefined)
  return [
    ...(both.length === 0
      ? []
      : [`the connections with ${joinWithAnd(both)} in both directions, with short and long messages`]),
    'clocks, versions and votes',
    'orders, GPUs and schedules of the mesh',
    `disk, ${examined.machine.tailscale === undefined ? '' : 'Tailscale, '}rules and service of ${status.nodeId}`,
    ...(about !== undefined && close ? [`disk, GPUs and Tailscale of ${about}`] : []),
  ]
}

function noticesOf(facts: DoctorFacts, findings: readonly Finding[]): readonly string[] {
  const cautions = (facts.examined.cautions ?? []).map((caution) => `Warning: ${caution}.`)
  const unchecked = facts.isMeshOff
    ? ['The switch `mesh` is off, so the other machines were not checked.']
    : uncheckedText(facts, findings)
  return [
    ...unchecked,
    ...describeRelayedPairs(facts, (found) => adaptFindingsToMacos(facts, found)),
    ...relayNotices(facts, findings),
    ...facts.status.problems.flatMap(({ code, node, subject }) =>
      code === 'link_downgraded'
        ? `The connection to ${node} takes a slower path than before: ${subject}.`
        : [],
    ),
    ...wakeNotices(facts),
    ...wslNotices(facts),
    ...permissionNotices(facts),
    ...cautions,
  ]
}

function relayNotices(facts: DoctorFacts, findings: readonly Finding[]): readonly string[] {
  if (findings.some(({ code }) => code === 'tailscale.relayed')) return []
  return facts.nodes.flatMap((view) =>
    findTailscaleRelay(facts, view) === undefined
      ? []
      : `The connection to ${view.nodeId} goes through a relay of Tailscale, so large files are slow.`,
  )
}

function permissionNotices(facts: DoctorFacts): readonly string[] {
  return listMachines(facts).flatMap(({ node, machine }) => {
    const { sleepLockNeedsLoginOf: user, dataDir } = machine
    const sleep = user === undefined ? [] : [`Warning: on ${node}, ${sleepRuleAdvice(user, dataDir)}`]
    return [...sleep, ...mountNotices(node, machine), ...deniedFolderNotices(node, machine)]
  })
}

/** Reports each network card's wake-on-LAN state. A disabled card is also a finding, unless another card can wake the machine. */
function wakeNotices(facts: DoctorFacts): readonly string[] {
  return listMachines(facts).flatMap(({ node, machine }) =>
    (machine.wake?.cards ?? []).map(({ name, state }) => {
      if (state === 'wireless') return `${name} of ${node} is a Wi-Fi card, and few of those wake a machine.`
      if (state !== 'unknown') return `Wake-on-LAN is ${state} for ${name} of ${node}.`
      return `Whether wake-on-LAN is on for ${name} of ${node} is unknown: there, \`sudo ethtool ${name}\` must show \`Wake-on: g\`.`
    }),
  )
}

function uncheckedText(facts: DoctorFacts, findings: readonly Finding[]): readonly string[] {
  const { examined, nodes } = facts
  const isTravelling = isThisMachineLaptop(facts)
  return examined.members.flatMap((member) => {
    const { node } = member
    if (isKnownToBeCutOff(facts, node)) return []
    const view = nodes.find(({ nodeId }) => nodeId === node)
    if (view !== undefined && !isPeerRunning({ view, member })) {
      if (findings.some((one) => one.node === node && /^(node|path|tailscale)\./.test(one.code))) return []
      const isMobile = view.isLaptop === true || isTravelling
      if (findRefusedProbe(member) !== undefined && !isMobile)
        return [`The node of ${node} is stopped, so it was not checked.`]
      if (member.tailnet?.isOnline === true)
        return [`${node} is online in the tailnet, but its node does not answer, so it was not checked.`]
      const seen = view.lastSeenAgoMs === undefined ? '' : ` (seen ${ago(view.lastSeenAgoMs)})`
      const guesses = member.there.flatMap(({ host, isGuess }) => (isGuess ? host : []))
      const tried = guesses.length === 0 ? '' : ` It does not answer at ${joinWithAnd(guesses)} either.`
      const advice = isTravelling
        ? ` If it is on, \`populi up --peer-address ${node}=ADDRESS\` says where it is.`
        : ''
      return [
        `${node} is off${isMobile ? ' or out of reach' : ''}${seen}, so it was not checked.${tried}${advice}`,
      ]
    }
    if (view !== undefined && mayBeOnOtherNetwork(facts, { view, member }))
      return [`${node} is running, but cannot be reached from this network, so it was not checked.`]
    return []
  })
}
