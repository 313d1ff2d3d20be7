import { expect, test } from 'vitest'
import type { NodeId } from '../../src/base/index.ts'
import { temporaryFolder, write } from '../features/files/process/support.ts'
import { ATTIC, DESK, FakeControl, NOW } from '../node/control/fake-control.ts'
import { cli } from './support.ts'

const typed = (text: string) => ({ stdin: [text], isStdinTerminal: true, columns: 100 })
const NAS = 'nas' as NodeId

test('expel tells what the machine can do and when it was seen, asks, and does nothing after a no', async () => {
  const control = new FakeControl()
  control.expulsion.plan = {
    ...control.expulsion.plan,
    newcomers: [{ node: NAS, atUnixMs: (NOW - 7_200_000) as never }],
  }
  const no = await cli(['expel', 'attic'], { control, ...typed('n\n') })
  expect(no.code).toBe(1)
  expect(no.err).toContain(
    'attic can run tasks on machines that lend and read their files, give orders, invite machines and vote about leases. It was last seen 40 min ago at 100.88.1.4.\n',
  )
  expect(no.err).toContain('These machines joined in the last days: nas (2 h ago).')
  expect(no.err).toContain('Expel attic for good? [y/N] ')
  expect(control.expulsion.asked).toEqual([])
  const yes = await cli(['expel', 'attic'], { control, ...typed('y\n') })
  expect(yes.code).toBe(0)
  expect(yes.out).toMatch(/^attic is out\. desk confirmed it\.\nLeft for you: .*VOX_MESH_TOKEN/)
  expect(control.expulsion.asked).toEqual([{ nodes: ['attic'] }])
})

test('without a terminal, expel needs --yes, and never takes this machine', async () => {
  const control = new FakeControl()
  expect(await cli(['expel', 'attic'], { control })).toMatchObject({
    code: 2,
    err: expect.stringContaining('--yes as well'),
  })
  expect((await cli(['expel', 'attic', '--yes'], { control })).code).toBe(0)
  control.expulsion.plan = {
    ...control.expulsion.plan,
    machines: control.expulsion.plan.machines.map((machine) => ({ ...machine, node: DESK, self: true })),
  }
  const own = await cli(['expel', 'desk', '--yes'], { control })
  expect(own).toMatchObject({ code: 2, err: expect.stringContaining('`populi leave`') })
  expect(control.expulsion.asked).toHaveLength(1)
})

test('expel names everything that ended, and everything that is left to do', async () => {
  const control = new FakeControl()
  control.expulsion.outcome = {
    expelled: [ATTIC],
    confirmed: [],
    silent: [NAS],
    outdated: [DESK],
    tasks: 2,
    invites: 1,
    leasesEndInMs: 30_300,
    orders: [{ node: NAS, field: 'quarantine' }],
    returning: [NAS],
    isHeard: false,
    repeatOn: NAS,
    votes: 'stopped',
    missingVoters: [NAS],
    takeover: undefined,
  }
  const { out } = await cli(['expel', 'attic', '--yes'], { control })
  for (const line of [
    'attic is out.',
    'nas did not answer. A machine that was off hears of it when it meets one that knows it.',
    'desk cannot hear of it until all machines run the same version',
    'Tasks of attic that were running on this machine and end now: 2.',
    'Open invites that are void: 1.',
    'Tasks that ran on attic can run elsewhere in 31 s at the latest.',
    'Orders of attic that do not count any more: quarantine of nas.',
    'To keep it out, run `populi expel attic nas`.',
    'Then run `populi expel attic` on nas, too.',
    'More than half of the voters cannot be reached.',
    'If nas will not come back, run `populi expel attic nas`.',
  ])
    expect(out).toContain(line)
})

test('expel tells who takes over when the only voter is lost, what that waives, and until when tasks wait', async () => {
  const control = new FakeControl()
  const takeover = {
    by: DESK,
    isHere: true,
    silent: [NAS],
    waitMs: 90_000,
    voters: [ATTIC],
    lostVoters: [ATTIC],
  }
  control.expulsion.plan = { ...control.expulsion.plan, votes: 'stopped', takeover }
  control.expulsion.outcome = { ...control.expulsion.outcome, takeover }
  const wait = 'New tasks start at once. Tasks that were running can start again elsewhere in 1 min 30 s, at '
  const { err, out } = await cli(['expel', 'attic'], { control, ...typed('y\n') })
  expect(err).toContain('attic had the only vote, so this machine will take over the decisions about leases.')
  expect(err).toContain('nas cannot be reached. Until it can, it may still obey attic')
  expect(err).toContain(wait)
  expect(out).toContain('This machine has taken over the decisions about leases.')
  expect(out).toContain(wait)
  const other = { ...takeover, by: NAS, isHere: false, silent: [], waitMs: 0, voters: [ATTIC, NAS, DESK] }
  control.expulsion.outcome = { ...control.expulsion.outcome, takeover: { ...other, by: undefined } }
  control.expulsion.plan = { ...control.expulsion.plan, takeover: { ...other, lostVoters: [ATTIC, NAS] } }
  const second = await cli(['expel', 'attic'], { control, ...typed('y\n') })
  expect(second.err).toContain('attic and nas had 2 of 3 votes, so nas will take over')
  expect(second.out).toContain('run `populi expel attic` on a machine that has one.')
})

test('leave does not advise deleting displaced files with the data directory', async () => {
  const dataDir = temporaryFolder()
  write(dataDir, { 'files/displaced/7/study.db': 'mine' })
  const { out } = await cli(['leave', '--yes', '--data-dir', dataDir])
  expect(out).toContain(`\`mv ${dataDir}/files/displaced ${dataDir}-displaced\`, and then run \`rm -r`)
})

test('leave asks, tells the others, stops the node, and says what stays on the disk', async () => {
  const control = new FakeControl()
  expect((await cli(['leave'], { control, ...typed('\n') })).code).toBe(1)
  expect([control.expulsion.asked.length, control.stops]).toEqual([0, 0])
  const { code, out } = await cli(['leave', '--yes', '--data-dir', '/d'], { control })
  expect(code).toBe(0)
  expect(out).toContain('desk has left the mesh, and its node has stopped. desk confirmed it.\n')
  expect(out).toContain('are still in /d. To delete them, run `rm -r /d`.\n')
  expect([control.expulsion.asked, control.stops]).toEqual([[{ nodes: ['desk'] }], 1])
})
