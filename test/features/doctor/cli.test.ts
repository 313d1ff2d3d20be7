import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
/** `populi doctor` as a table: facts in, findings out. `test/e2e/doctor.test.ts` breaks real networks. */

import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { CodedError, present } from '../../../src/base/index.ts'
import { collectFindings } from '../../../src/features/doctor/cli/findings.ts'
import * as atRest from '../../../src/features/doctor/node/at-rest.ts'
import type {
  AddressProbeView,
  DoctorView,
  PeerDiagnostics,
  WslView,
} from '../../../src/features/doctor/spec.ts'
import type { NodeView } from '../../../src/node/control/index.ts'
import { buildClockProblem, listMeshProblems } from '../../../src/node/control/mesh-problems.ts'
import { buildProblemViews } from '../../../src/node/control/problem.ts'
import { FakeService } from '../../cli/service/fake-service.ts'
import { cli } from '../../cli/support.ts'
import { ATTIC, DESK, FakeControl, NODES, NOW, STATUS } from '../../node/control/fake-control.ts'
import { SOUND_EXAMINATION } from '../../node/control/fake-examination.ts'

const DAY_MS = 24 * 3_600_000
const WORKS: AddressProbeView = {
  host: '192.168.1.5',
  port: 9846,
  outcome: 'works',
  isNear: true,
  via: { name: 'wg0', mtu: 1420 },
}
const trial = (fields: Partial<AddressProbeView>): AddressProbeView => ({ ...WORKS, ...fields })
const SILENT = trial({ outcome: 'silent', via: undefined })
const MEMBER: PeerDiagnostics = { node: ATTIC, there: [WORKS], back: { trials: [WORKS] } }

const attic = (fields: Partial<NodeView>): NodeView => ({
  ...present(NODES[1], 'attic'),
  status: 'alive',
  ...fields,
})

interface Case {
  readonly member?: Partial<PeerDiagnostics>
  readonly view?: Partial<NodeView>
  readonly examination?: Partial<DoctorView>
  readonly here?: Partial<NodeView>
}

function controlOf({ member, view = {}, examination, here }: Case): FakeControl {
  const control = new FakeControl()
  control.currentNodes = [{ ...present(NODES[0], 'desk'), ...here }, attic(view)]
  control.examination = { ...SOUND_EXAMINATION, members: [{ ...MEMBER, ...member }], ...examination }
  if (here?.gpusWithheld) listProblemsAsNode(control)
  return control
}

function listProblemsAsNode(control: FakeControl, authority = STATUS.authority): void {
  const machines = control.currentNodes.map((node) => ({ ...node, link: undefined, gpus: [] }))
  const problems = buildProblemViews(listMeshProblems({ now: NOW, authority, machines, orders: [] }))
  control.currentStatus = { ...STATUS, authority, problems }
}

const service = (): FakeService => new FakeService({ dataDir: '/data' })
const doctor = (control: FakeControl, ...args: readonly string[]) =>
  cli(['doctor', ...args, '--data-dir', '/data'], {
    control,
    deps: { service: service() },
    env: { USER: 'ada' },
  })

test('nothing is wrong: exit code 0, and what was checked', async () => {
  expect(await doctor(controlOf({}))).toStrictEqual({
    code: 0,
    out: 'Nothing is wrong.\nChecked: the connections with attic in both directions, with short and long messages; clocks, versions and votes; orders, GPUs and schedules of the mesh; disk, rules and service of desk.\n',
    err: '',
  })
})

test('an absent machine does not blame the network', async () => {
  const { code, message, hint } = new CodedError('absence.away', { node: 'desk', until: '17:30' })
  const { out } = await doctor(
    controlOf({ member: { there: [SILENT] }, examination: { warnings: [{ code, message, hint }] } }),
  )
  expect(out).toMatch(/^desk: This machine stays away.*\nChecked/)
})

test('a Mac gets no commands of Linux, and hears that macOS may deny it the local network', async () => {
  const blocked = await doctor(controlOf({ member: { there: [SILENT] }, view: { runsNoCommands: true } }))
  expect(blocked.out).toMatch(/On attic, allow incoming connections for `node` under System Settings/)

  const member = { there: [trial({ outcome: 'no_route', isNear: false })] }
  const findings = async (here: Partial<NodeView>, pid: number): Promise<string> => {
    const control = controlOf({ member, here })
    const deps = { service: new FakeService({ dataDir: '/data', pid }) }
    return (await cli(['doctor', '--data-dir', '/data'], { control, deps })).out
  }
  expect(await findings({ runsNoCommands: true }, 1)).toMatch(/no route to attic .*`populi service install`/)
  expect(await findings({ runsNoCommands: true }, STATUS.pid)).not.toContain('macOS')
  expect(await findings({}, 1)).not.toContain('macOS')
})

const waking = (wake: DoctorView['machine']['wake']): Partial<DoctorView> => ({
  machine: { dataDir: '/data', isDiskFull: false, wake },
})
const underWsl = (wsl: Partial<WslView>): Partial<DoctorView> => ({
  machine: { ...SOUND_EXAMINATION.machine, wsl: { staysOn: true, hasSystemd: true, ...wsl } },
})
const FAR_AND_SILENT = trial({ outcome: 'silent', isNear: false })
const DETOUR = { through: 'tailscale0', insteadOf: 'eth0', ownHost: WORKS.host }
const IN_TAILNET = trial({ host: '100.64.0.2', outcome: 'silent', isTailscale: true })
const ONLINE = { host: '100.64.0.2', isOnline: true }
const RELAYED = { relayed: [{ host: '100.64.0.2', relay: 'fra' }] }
const OVERLAY = { path: 'overlay', remoteAddress: '100.64.0.2' } as const
const link = (fields: object): NodeView['link'] => ({ ...attic({}).link, ...fields }) as NodeView['link']

test.each<[string, Case, string, RegExp]>([
  [
    'a firewall of attic',
    { member: { there: [SILENT], back: { trials: [WORKS], firewall: { kind: 'ufw', chains: [] } } } },
    'path.blocked',
    /^attic: Desk cannot connect to attic at 192\.168\.1\.5 port 9846, .*longer way \(overlay\)\. On attic, run `sudo ufw allow 9846\/tcp`/,
  ],
  [
    'the own firewall',
    {
      member: { back: { trials: [SILENT] } },
      examination: { firewall: { kind: 'firewalld', chains: [] } },
    },
    'path.blocked',
    /^desk: Attic cannot .* On desk, run `sudo firewall-cmd --permanent --add-port=9846\/tcp && sudo firewall-cmd --reload`/,
  ],
  [
    'both firewalls',
    {
      member: { there: [SILENT], back: { trials: [SILENT] } },
      examination: { firewall: { kind: 'nft', chains: ['ip filter INPUT', 'inet f i'] } },
    },
    'path.apart',
    /`sudo nft insert rule ip filter INPUT tcp dport 9846 accept && sudo nft insert rule inet f i tcp dport 9846 accept`; then run `populi doctor` on attic/,
  ],
  [
    'something unknown, for which no command is guessed',
    { member: { there: [SILENT], back: { trials: [WORKS], firewall: { kind: 'nft', chains: [] } } } },
    'path.blocked',
    /perhaps because of a firewall on attic, or a network that .* On attic, `sudo nft list ruleset` shows/,
  ],
  [
    'the shields of Tailscale',
    {
      member: {
        there: [IN_TAILNET],
        back: { trials: [WORKS], tailscale: { shieldsUp: true, acceptsRoutes: false } },
      },
    },
    'path.blocked',
    /9846, because of the option --shields-up .* On attic, run `sudo tailscale set --shields-up=false`\./,
  ],
  [
    'a machine that is online in the tailnet, and silent',
    { member: { there: [IN_TAILNET], back: undefined, tailnet: ONLINE }, view: { status: 'dead' } },
    'path.blocked',
    /perhaps because of an access rule of the tailnet, or the option --shields-up/,
  ],
  [
    'a machine that is online in the tailnet, and does not listen there',
    {
      member: {
        there: [{ ...IN_TAILNET, outcome: 'refused', isGuess: true }],
        back: undefined,
        tailnet: ONLINE,
      },
      view: { status: 'dead' },
    },
    'tailscale.not_listening',
    /`populi up --on tailscale0`/,
  ],
  [
    'a refusal that may come from another machine in a café',
    {
      member: { there: [trial({ outcome: 'refused' })], back: undefined },
      view: { status: 'dead' },
      here: { isLaptop: true },
    },
    'node.refuses',
    /or this is another network/,
  ],
  [
    'Tailscale is stopped, and a machine of the tailnet is missing',
    { member: { there: [SILENT, IN_TAILNET], back: undefined }, examination: { isTailscaleStopped: true } },
    'tailscale.down',
    /its state is Stopped.*`sudo tailscale up`/,
  ],
  [
    'the key of another machine expires soon',
    { member: { tailnet: { ...ONLINE, keyExpiresUnixMs: NOW + 5.5 * DAY_MS } } },
    'tailscale.key_expires',
    /^attic: The Tailscale key of attic expires in 5 days/,
  ],
  [
    'long messages are lost in one direction only',
    { member: { back: { trials: [trial({ outcome: 'long_lost' })] } } },
    'path.long_lost',
    /`sudo ip link set wg0 mtu 1280`/,
  ],
  [
    'long messages are lost with the smaller MTU as well',
    { member: { there: [trial({ outcome: 'long_lost', via: { name: 'wg0', mtu: 1280 } })] } },
    'path.long_lost',
    /`sudo ip link set wg0 mtu 1180`/,
  ],
  [
    'Tailscale has taken over the route to the LAN',
    {
      member: {
        there: [trial({ host: '192.168.1.6', detour: DETOUR, isNear: false })],
        back: { trials: [SILENT] },
      },
      examination: {
        machine: {
          ...SOUND_EXAMINATION.machine,
          tailscale: {
            relayed: [],
            routers: [
              { network: '10.0.0.0/8', name: 'office' },
              { network: '192.168.1.0/24', name: 'nas' },
            ],
          },
        },
      },
    },
    'path.captured',
    /^desk: The messages of desk for attic at 192\.168\.1\.6 go through tailscale0 and the router nas instead of eth0, .* run `sudo tailscale set --accept-routes=false`/,
  ],
  [
    'another VPN has taken over the route at the other machine',
    { member: { back: { trials: [trial({ detour: { ...DETOUR, through: 'wg0' } })] } } },
    'path.captured',
    /^attic: The messages of attic for desk at 192\.168\.1\.5 go through wg0 instead of eth0.* `ip route get 192\.168\.1\.5`/,
  ],
  [
    'Tailscale uses a relay',
    {
      view: { link: link(OVERLAY) },
      examination: { machine: { ...SOUND_EXAMINATION.machine, tailscale: RELAYED } },
    },
    'tailscale.relayed',
    /relay fra of Tailscale.*`tailscale netcheck`/,
  ],
  [
    'the key of Tailscale expires soon',
    {
      examination: {
        machine: {
          dataDir: '/data',
          isDiskFull: false,
          tailscale: { relayed: [], keyExpiresUnixMs: NOW + 3.5 * DAY_MS },
        },
      },
    },
    'tailscale.key_expires',
    /expires in 3 days/,
  ],
  [
    'the key of Tailscale has expired',
    {
      examination: {
        machine: {
          ...SOUND_EXAMINATION.machine,
          tailscale: { state: 'NeedsLogin', relayed: [], keyExpiresUnixMs: NOW - DAY_MS },
        },
      },
    },
    'tailscale.key_expired',
    /has expired.*`sudo tailscale up`/,
  ],
  [
    'the disk is full',
    { examination: { machine: { dataDir: '/data', isDiskFull: true } } },
    'store.full',
    /^desk: The disk that holds \/data is full/,
  ],
  [
    'polkit refuses the sleep lock',
    { examination: { machine: { dataDir: '/data', isDiskFull: false, sleepLockDeniedTo: 'kim' } } },
    'sleep.lock_denied',
    /inhibit-block-sleep" && subject\.user == "kim".* \| sudo tee \/etc\/polkit-1\/rules\.d\/50-populi-kim\.rules && touch \S+`/,
  ],
  [
    'wake-on-LAN is off',
    { examination: waking({ cards: [{ name: 'eth0', state: 'off' }] }) },
    'wake.card_off',
    /`sudo ethtool -s eth0 wol g`.*Wake-on-LAN is off for eth0 of desk/s,
  ],
  ['a wakeable machine has no card', { examination: waking({ cards: [] }) }, 'wake.no_card', /with a cable/],
  [
    'polkit refuses the suspend',
    { examination: waking({ cards: [{ name: 'eth0', state: 'on' }], suspendDeniedTo: 'kim' }) },
    'wake.suspend_denied',
    /login1\.suspend" && subject\.user == "kim".*50-populi-suspend-kim\.rules`/,
  ],
  [
    'the GPU driver does not answer',
    {
      here: {
        gpusWithheld: [
          { uuid: '*', reason: 'gpu_driver_silent', detail: undefined, sinceUnixMs: NOW as never },
        ],
      },
    },
    'gpu_driver_silent',
    /^desk: The GPU driver of the node does not answer/,
  ],
  [
    'the firewall of Windows in front of WSL2',
    {
      member: {
        there: [SILENT],
        back: { trials: [WORKS], firewall: { kind: 'nft', chains: [], isWsl: true } },
      },
    },
    'path.blocked',
    /On attic, run `New-NetFirewallHyperVRule .*'\{40E0AC32-.*\}' -Protocol TCP -LocalPorts 9846` in PowerShell/,
  ],
  [
    'WSL2 behind NAT',
    { member: { back: { trials: [FAR_AND_SILENT] } }, examination: underWsl({ networking: 'nat' }) },
    'wsl.nat',
    /^desk: Desk runs under WSL2 behind the NAT of Windows.* `networkingMode=mirrored` below \[wsl2\]/,
  ],
  [
    'WSL2 that stops when it is idle',
    { examination: underWsl({ staysOn: false }) },
    'wsl.idle_shutdown',
    /`instanceIdleTimeout=-1` below \[general\] in %UserProfile%\\\.wslconfig/,
  ],
  [
    'WSL2 without systemd',
    { examination: underWsl({ hasSystemd: false }) },
    'wsl.no_systemd',
    /`systemd=true` below \[boot\]/,
  ],
  [
    'a warning of `populi status`',
    { examination: { warnings: [{ code: 'node.doubled', message: 'attic runs twice', hint: 'Stop one' }] } },
    'node.doubled',
    /^desk: Attic runs twice\. Stop one\./,
  ],
])(
  '%s: one finding with its remedy, which a report without names plays back',
  async (_, given, code, words) => {
    const control = controlOf(given)
    const { findings } = JSON.parse((await doctor(control, '--json')).out)
    expect(findings.map((one: { code: string }) => one.code)).toEqual([code])
    const text = await doctor(control)
    expect(text.code).toBe(1)
    expect(text.out).toMatch(words)
    const written = await reportOf(control)
    expect(written).not.toMatch(/desk|attic|\bada\b|192\.168|100\.64|office|\/data/i)
    const { facts, findings: told } = JSON.parse(written)
    expect(collectFindings(facts).map((one) => ({ code: one.code, node: one.node }))).toEqual(told)
    expect(told).toMatchObject([{ code }])
  },
)

async function reportOf(control: FakeControl): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'populi-report-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  await doctor(control, '--report', join(folder, 'report.json'))
  return readFile(join(folder, 'report.json'), 'utf8')
}

test('a relayed pair is no fault, and hears how to get a direct path', async () => {
  const view = { link: link({ path: 'relayed', relay: 'nas', remoteAddress: undefined }) }
  const apart = (there: AddressProbeView) => ({ there: [there], back: { trials: [SILENT] } })
  const examination = { firewall: { kind: 'ufw', chains: [] } } as const
  for (const [member, advice] of [
    [apart(SILENT), 'For a direct path: on desk, run `sudo ufw allow 9846/tcp`'],
    [{ there: [FAR_AND_SILENT], back: { trials: [] } }, 'For a direct path: put both into one WireGuard'],
    [apart(WORKS), 'A direct path works'],
  ] as const)
    expect(await doctor(controlOf({ view, member, examination }))).toMatchObject({
      code: 0,
      out: expect.stringContaining(`The connection to attic goes through nas, which is slower. ${advice}`),
    })
})

test('a machine that cannot be dialled on its overlay does not take a longer way', async () => {
  const member = { back: { trials: [{ ...SILENT, host: '10.8.0.3', isOverlay: true }] } }
  expect((await doctor(controlOf({ member }))).out).toContain(
    'so only one of the two can open their connection',
  )
})

test.each([
  { code: 'net.no_path', other: ATTIC, node: undefined },
  { code: 'link_faulty', node: ATTIC },
])('$code of `populi status` is a finding, also on a laptop whose probes name no cause', async (about) => {
  const member = { there: [SILENT], back: undefined }
  const control = controlOf({ member, view: { link: undefined }, here: { isLaptop: true } })
  const problems = [{ ...about, subject: undefined, fault: 'it is broken', remedy: 'repair it' }]
  vi.spyOn(control, 'status').mockResolvedValue({ ...STATUS, problems } as never)
  expect(JSON.parse((await doctor(control, '--json')).out).findings).toMatchObject([{ code: about.code }])
})

describe('no fault is', () => {
  test.each<[string, Case]>([
    [
      'an address that leads nowhere from elsewhere',
      { member: { there: [WORKS, trial({ outcome: 'silent', isNear: false })] } },
    ],
    [
      'the way home from another network with the same numbers',
      {
        member: {
          there: [trial({ detour: DETOUR })],
          back: { trials: [trial({ outcome: 'silent', isNear: false })] },
        },
      },
    ],
    [
      'a second card without wake-on-LAN',
      {
        examination: waking({
          cards: [
            { name: 'eth0', state: 'on' },
            { name: 'eth1', state: 'off' },
          ],
        }),
      },
    ],
    [
      'a laptop behind a relay of Tailscale',
      {
        view: { link: link(OVERLAY), isLaptop: true },
        examination: { machine: { ...SOUND_EXAMINATION.machine, tailscale: RELAYED } },
      },
    ],
    [
      'a machine at home that a travelling laptop does not reach',
      { member: { there: [SILENT], back: undefined }, view: { link: undefined }, here: { isLaptop: true } },
    ],
    ['WSL2 behind NAT that a VPN leads through', { examination: underWsl({ networking: 'nat' }) }],
    ['a machine that is off', { member: { there: [SILENT], back: undefined }, view: { status: 'dead' } }],
    [
      'a node that was stopped in good order',
      { member: { there: [trial({ outcome: 'refused' })], back: undefined }, view: { status: 'left' } },
    ],
    [
      'a retired machine that runs no node',
      {
        member: { there: [trial({ outcome: 'refused' })], back: undefined },
        view: { status: 'dead', orders: { ...attic({}).orders, retired: true } },
      },
    ],
  ])('%s', async (_, given) => {
    expect(await doctor(controlOf(given))).toMatchObject({
      code: 0,
      out: expect.stringMatching(/^Nothing is wrong/),
    })
  })
})

test('a node that has just started is given time to find the leader', async () => {
  const control = controlOf({})
  const leaderless = { ...STATUS, authority: { ...STATUS.authority, leader: undefined } }
  control.status = async () => (control.pausedMs < 2000 ? leaderless : STATUS)
  expect((await doctor(control)).out).toMatch(/^Nothing is wrong/)
})

test('a machine whose node was killed is not called off as well', async () => {
  const member = { there: [trial({ outcome: 'refused' })], back: undefined }
  const { out } = await doctor(controlOf({ member, view: { status: 'dead' } }))
  expect(out).toMatch(/attic is on, but no node/i)
  expect(out).not.toMatch(/is off/)
})

test('no leader: the missing voters are named, and once', async () => {
  const control = controlOf({
    member: { there: [trial({ outcome: 'refused' })], back: undefined },
    view: { status: 'dead' },
  })
  listProblemsAsNode(control, { ...STATUS.authority, leader: undefined, voters: [DESK, ATTIC] })
  const { findings } = JSON.parse((await doctor(control, '--json')).out)
  expect(findings).toEqual([
    expect.objectContaining({
      code: 'authority.voters_missing',
      message: expect.stringMatching(/because attic cannot/),
    }),
  ])
})

test('a wrong clock is a finding if the node lists it, unless another machine is examined', async () => {
  const control = controlOf({ view: { status: 'suspect' } })
  const problem = buildClockProblem({ node: ATTIC, aheadMs: 9000 })
  control.currentStatus = { ...STATUS, problems: buildProblemViews([problem]) }
  expect((await doctor(control)).out).toMatch(/^desk: Compared with this machine, attic is 9 s ahead/)
  expect((await doctor(control, 'attic')).code).toBe(1)
  control.examination = { ...SOUND_EXAMINATION, members: [] }
  expect((await doctor(control, 'desk')).code).toBe(0)
})

describe('no node answers here', () => {
  const broken = (code: 'node.not_running' | 'control.socket_unusable'): FakeControl => {
    const control = new FakeControl()
    control.status = () => {
      throw new CodedError(code, { path: '/data', reason: 'it belongs to another user' })
    }
    return control
  }
  const codeOf = async (setup: Parameters<typeof cli>[1]): Promise<unknown> => {
    const { code, out } = await cli(['doctor', '--json', '--data-dir', '/data'], setup)
    expect(code).toBe(1)
    return JSON.parse(out).findings.map((one: { code: string }) => one.code)
  }

  test('because of its service, a taken port, missing rights, or only because nobody has started it', async () => {
    const control = broken('node.not_running')
    const blocker = vi.spyOn(atRest, 'findStartupBlocker').mockResolvedValue(undefined)
    onTestFinished(() => blocker.mockRestore())
    expect(await codeOf({ control, deps: { service: service() } })).toEqual(['node.not_running'])
    const failed = new FakeService({ dataDir: '/data', failure: 'the disk is broken' })
    expect(await codeOf({ control, deps: { service: failed } })).toEqual(['service.not_started'])
    const taken = new CodedError('net.port_in_use', { address: 'x', flag: 'y' })
    blocker.mockResolvedValue(taken)
    expect(await codeOf({ control })).toEqual(['net.port_in_use'])
    expect(await codeOf({ control: broken('control.socket_unusable') })).toEqual(['control.socket_unusable'])
  })
})

test('a populi.toml with which the running node would not start again is a finding that names the cause', async () => {
  const dataDir = await mkdtemp(join(tmpdir(), 'populi-doctor-'))
  onTestFinished(() => rm(dataDir, { recursive: true }))
  await writeFile(join(dataDir, 'populi.toml'), 'models.share = true\n[models]\nlisten = [9849]\n')
  expect(await cli(['doctor', '--data-dir', dataDir], { control: controlOf({}) })).toMatchObject({
    code: 1,
    out: expect.stringMatching(/line 2 of .*populi\.toml.*each table once; move the lines below/),
  })
})

test('the node does not come back after a reboot', async () => {
  const run = (own: FakeService) =>
    cli(['doctor', '--data-dir', '/data'], {
      control: controlOf({}),
      deps: { service: own },
      env: { USER: 'ada' },
    })
  expect((await run(new FakeService())).out).toMatch(/`populi service install`/)
  expect((await run(new FakeService({ dataDir: '/data', startsAtBoot: false }))).out).toMatch(
    /`sudo loginctl enable-linger ada`/,
  )
  const none = new FakeService()
  none.refusal = new CodedError('service.impossible', { reason: 'x' })
  expect((await run(none)).code).toBe(0)
})

describe('a member without a connection, which this node cannot open either', () => {
  const cutOff = (status: NodeView['status'], outcome: AddressProbeView['outcome']): FakeControl =>
    controlOf({
      member: { there: [trial({ outcome, via: undefined })], back: undefined },
      view: { status, link: link({ path: undefined }) },
    })
  const codes = async (control: FakeControl): Promise<readonly string[]> =>
    JSON.parse((await doctor(control, '--json')).out).findings.map(({ code }: { code: string }) => code)

  test('is behind a firewall while other nodes reach it', async () => {
    expect(await codes(cutOff('alive', 'silent'))).toEqual(['path.apart'])
  })

  test.each(['suspect', 'dead'] as const)('has stopped or is off while it is %s', async (status) => {
    expect(await codes(cutOff(status, 'refused'))).toEqual(['node.stopped'])
    expect(await codes(cutOff(status, 'silent'))).toEqual([])
    expect((await doctor(cutOff(status, 'silent'))).out).toMatch(/attic is off/i)
  })
})

test('a sleep lock that works only while its owner is logged in is a warning with the rule, and no finding', async () => {
  const machine = { dataDir: '/data', isDiskFull: false, sleepLockNeedsLoginOf: 'kim' }
  const { code, out } = await doctor(controlOf({ examination: { machine } }))
  expect([code, out]).toEqual([0, expect.stringMatching(/^Warning: on desk, polkit lets kim .*sudo tee/m)])
})
