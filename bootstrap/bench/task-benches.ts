/** The benches of tasks: compared with an HTTP request that starts the same command, and the time to cancel them. */
import type { Bench, Report } from './bench.ts'
import { benchCancel, cancelLine, GRACE_MS } from './cancel.ts'
import { EmbeddedCluster } from './embedded-cluster.ts'
import { lastRelease } from './sources.ts'
import { rounded } from './stats.ts'
import { benchStream, type StreamStatistics, streamLine } from './stream.ts'
import { HttpPeer } from './task-process.ts'
import { benchTasks, COMMAND, FUNCTION, type TaskStatistics, taskLine } from './tasks.ts'

/** Default settings except for the grace time, which is set here because the results refer to it. */
const ENV = { POPULI_LEASE_TTL_MS: '120000', POPULI_LEASE_STOP_GRACE_MS: String(GRACE_MS) }

export async function reportTasks(bench: Bench): Promise<Report> {
  const { options, folder, say, started } = bench
  const cluster = await started(new EmbeddedCluster(folder, options.nodes, ENV))
  if (options.peer === 'release') return compareWithRelease(bench, cluster)
  const peer = await started(new HttpPeer())
  const roles = await cluster.roles()
  if (options.streamGiB !== undefined) {
    const ours = await benchStream(roles.submitter, roles, options.streamGiB)
    const theirs = await benchStream(peer, { workerPid: peer.serverPid }, options.streamGiB)
    say(`populi   ${streamLine(ours)}\nhttp     ${streamLine(theirs)}`)
    return streamReport(ours, theirs)
  }
  say(`${options.nodes} voters; one task at a time, and ${options.clients} at once`)
  const { commands, functions, http } = await benchTasks(
    {
      commands: { label: 'populi commands', giver: roles.submitter, work: COMMAND },
      http: { label: 'http commands', giver: peer, work: COMMAND },
      functions: { label: 'populi functions', giver: roles.submitter, work: FUNCTION },
    },
    { ...options, say },
  )
  const p50OverheadMs = rounded(commands.alone.p50Ms - http.alone.p50Ms, 3)
  say(`\npopuli commands   ${taskLine(commands)}\nhttp commands     ${taskLine(http)}`)
  say(`populi functions  ${taskLine(functions)}\np50 overhead of a command ${p50OverheadMs} ms`)
  const noopTasksPerSecond = functions.together.tasksPerSecond
  const shape = { voters: options.nodes, clients: options.clients }
  return {
    ours: { ...shape, p50OverheadMs, noopTasksPerSecond, commands, functions },
    peer: { name: peer.name, commands: http },
    ratio: taskRatio(commands, http),
  }
}

const taskRatio = (ours: TaskStatistics, theirs: TaskStatistics) => ({
  p50Ms: rounded(ours.alone.p50Ms / theirs.alone.p50Ms),
  tasksPerSecond: rounded(ours.together.tasksPerSecond / theirs.together.tasksPerSecond, 3),
})

async function compareWithRelease(
  { options, folder, say, started }: Bench,
  cluster: EmbeddedCluster,
): Promise<Report> {
  const release = await lastRelease(folder)
  const older = await started(new EmbeddedCluster(release.root, options.nodes, ENV, release))
  const [ours, theirs] = [await cluster.roles(), await older.roles()]
  const { commands, functions, olderCommands, olderFunctions } = await benchTasks(
    {
      commands: { label: 'populi commands', giver: ours.submitter, work: COMMAND },
      olderCommands: { label: 'release commands', giver: theirs.submitter, work: COMMAND },
      functions: { label: 'populi functions', giver: ours.submitter, work: FUNCTION },
      olderFunctions: { label: 'release functions', giver: theirs.submitter, work: FUNCTION },
    },
    { ...options, say },
  )
  say(`\npopuli commands    ${taskLine(commands)}\nrelease commands   ${taskLine(olderCommands)}`)
  say(`populi functions   ${taskLine(functions)}\nrelease functions  ${taskLine(olderFunctions)}`)
  return {
    ours: { voters: options.nodes, clients: options.clients, commands, functions },
    peer: {
      name: release.name,
      version: release.version,
      commands: olderCommands,
      functions: olderFunctions,
    },
    ratio: { ...taskRatio(commands, olderCommands), functions: taskRatio(functions, olderFunctions) },
  }
}

const streamReport = (ours: StreamStatistics, theirs: StreamStatistics): Report => ({
  ours,
  peer: { name: 'http', ...theirs },
  ratio: { mibPerSecond: rounded(ours.mibPerSecond / theirs.mibPerSecond, 3) },
})

export async function reportCancel({ options, folder, say, started }: Bench): Promise<Report> {
  const cluster = await started(new EmbeddedCluster(folder, options.nodes, ENV))
  const { submitter } = await cluster.roles()
  say(`${options.nodes} voters, ${options.rounds} rounds`)
  const statistics = await benchCancel(submitter, { ...options, say })
  say(`\n${cancelLine(statistics)}`)
  return { ours: { voters: options.nodes, ...statistics }, peer: null, ratio: null }
}
