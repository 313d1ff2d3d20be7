import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { type NodeId, taskId, unixMs } from '../../../../src/base/index.ts'
import { textWidth } from '../../../../src/cli/render/text.ts'
import { renderTopScreen, renderTopSnapshot } from '../../../../src/features/overview/cli/picture.ts'
import { type Display, hasUnicode } from '../../../../src/features/overview/cli/spans.ts'
import {
  applyKeyPress,
  INITIAL_TOP_STATE,
  type TopScreenData,
} from '../../../../src/features/overview/cli/state.ts'
import type { OverviewView } from '../../../../src/features/overview/spec.ts'
import { machine, meshTask, OVERVIEW } from '../../../node/control/fake-overview.ts'

const WHAT: TopScreenData = { view: OVERVIEW, heardAt: 0, now: 0 }
const display = (columns: number, more: Partial<Display> = {}): Display => ({
  columns,
  isUnicode: true,
  paint: (_, text) => text,
  ...more,
})
const of = (view: Partial<OverviewView>): TopScreenData => ({ ...WHAT, view: { ...OVERVIEW, ...view } })

test('80 columns: machines, what is wrong, what runs, and what waits with the reason', () => {
  expect(renderTopSnapshot(WHAT, display(80)).join('\n')).toMatchInlineSnapshot(`
    "Populi on desk  live  3 of 4 machines · 1 of 2 GPUs busy · 2 running · 1 waiting
     ! attic, RTX 3060: a GPU of the node has slowed itself down because of heat or
       too little power. Remedy: check its cooling and its power supply;
       \`populi gpus\` shows the evidence
     ! laptop, internet instead of lan: the node is connected over a slower path
       than before. Remedy: check whether a VPN is on, or whether one of the two
       machines has left the local network
    MACHINES
      desk   this machine  RTX 4090  ▁▅▇███  98 %  71 °C  "train llama"
             CPU 35 % of 16 cores  RAM 12.0 of 64 GiB  Disk 412 GB free
      attic  lan 0.40 ms   RTX 3060  ██▅▂▁▁   3 %  71 °C  quarantined
             CPU 35 % of 16 cores  RAM 12.0 of 64 GiB  Disk 412 GB free
    RUNNING
      "train llama" on desk for 2 h 10 min  task 81
      "tests" on laptop for 12 s  from laptop, task 83
    WAITING, AND WHY
      "render scene 7" is next, and has waited for 1 min  task 84
          on desk: the RTX 4090 must be given back by "train llama"
          or on attic: the quarantine of the RTX 3060 must end
    MACHINES WITHOUT GPUS
      laptop  internet! 48 ms  no GPU  "tests"
              CPU 35 % of 16 cores  RAM 12.0 of 64 GiB  Disk 412 GB free
      nas  last seen 3 h ago
    ENDED
      "render scene 6" has failed on desk with exit code 1, 2 min ago  task 82"
  `)
})

describe('a sweep', () => {
  const [desk, attic] = ['desk', 'attic'] as NodeId[] as [NodeId, NodeId]
  const busy = (ahead: number) => ({
    ahead,
    places: [desk, attic].map((node) => ({ node, isBusy: true, conditions: ['GPU-1 must be given back'] })),
  })
  const array = { state: 'queued', reason: 'array_at_work', node: undefined } as const
  const member = (of: number, at: number, name: string, ahead?: number) =>
    meshTask(`${of + at}`, `${name}[${at}]`, {
      partOf: taskId(`${of}`),
      ...(ahead !== undefined && { state: 'queued', waits: busy(ahead) }),
    })
  const soon = { unixMs: unixMs(OVERVIEW.atUnixMs + 3_600_000), kind: 'about' } as const
  const what = of({
    banners: [],
    machines: [...['a', 'b', 'c', 'd', 'e', 'f', 'g'].map((name) => machine(name)), ...OVERVIEW.machines],
    tasks: [
      meshTask('100', 'sweep', array),
      member(100, 1, 'sweep'),
      member(100, 2, 'sweep', 7),
      meshTask('200', 'render', array),
      ...[1, 2, 3, 4, 5].map((at) => member(200, at, 'render', at)),
      meshTask('300', 'tune', { state: 'queued', waits: busy(0), typedOn: attic }),
    ],
    forecast: {
      atUnixMs: OVERVIEW.atUnixMs,
      spans: [],
      tasks: [
        { taskId: taskId('100'), end: soon, progress: { size: 24, completed: 7, failed: 1, running: 1 } },
        { taskId: taskId('200'), progress: { size: 5, completed: 0, failed: 0, running: 0 } },
        { taskId: taskId('300'), start: soon, end: soon },
      ],
    },
  })
  const screen = (...keys: string[]): string =>
    renderTopScreen(
      what,
      keys.reduce((state, key) => applyKeyPress(state, key, what.view, 1).state, INITIAL_TOP_STATE),
      { ...display(80), rows: 24 },
    )
      .join('\n')
      .replaceAll(/\d\d:\d\d/g, 'TIME')

  test('is one row, a reason stands once, and at 80 × 24 the queue comes before machines without GPUs', () => {
    expect(screen()).toContain('1 running · 2 wait')
    expect(screen()).toContain(`RUNNING
  "sweep" 7 of 24 completed, 1 failed, 1 running, ends about TIME  task 100
WAITING, AND WHY
  "tune" is next, and starts about TIME  from attic, task 300
  "render" 0 of 5 completed; comes after 1 other, and has waited for`)
    expect(screen()).toMatch(
      /\n {6}on desk or attic: other tasks must end or go first\nMACHINES WITHOUT GPUS/,
    )
  })

  test('has its members in its details, and a filter finds them', () => {
    expect(screen('down', 'down', 'down', 'enter')).toMatch(
      /ends about TIME.*MEMBERS\n +"sweep\[1\]" on desk/s,
    )
    expect(screen('/', ...'r[3')).toContain('"render[3]" comes after 3 others')
  })
})

test('200 columns show what 80 leave out', () => {
  const [narrow, wide] = [80, 200].map((columns) => renderTopSnapshot(WHAT, display(columns)).join('\n'))
  expect(wide).toContain('71 °C  0.3 of 24 GiB  "train llama"')
  expect(narrow).not.toContain('24 GiB')
})

test('a machine without a report has the cores and free memory of its record, and a full disk is yellow', () => {
  const old = machine('old', { usage: undefined, cores: 4, freeMemoryBytes: 3 * 2 ** 30 })
  const space = { bytes: 1e12, freeBytes: 2e9 }
  const full = machine('full', { usage: { cores: 1, cpuPercent: 0, memory: space, disk: space } })
  const paint = (colour: string, text: string) => (colour === 'yellow' ? `<${text.trim()}>` : text)
  const text = renderTopSnapshot(of({ machines: [old, full] }), display(80, { paint })).join('\n')
  expect(text).toContain('CPU 4 cores  RAM 3.0 GiB free\n')
  expect(text).toContain('<Disk 2.0 GB free>')
})

test('without Unicode every character is ASCII', () => {
  const text = renderTopSnapshot(
    of({ tasks: [meshTask('81', 'Übung')] }),
    display(60, { isUnicode: false }),
  ).join('')
  expect(text).toMatch(/^[\x20-\x7e]*$/)
  expect(text).toContain('"?bung"')
})

test.each([
  [{ LANG: 'de_DE.UTF-8' }, true],
  [{ LANG: 'C.utf8' }, true],
  [{ LANG: 'de_DE.UTF-8', LC_ALL: 'C' }, false],
  [{ LC_ALL: '', LC_CTYPE: 'en_US.UTF-8' }, true],
  [{}, false],
])('the locale %j', (env, expected) => expect(hasUnicode({ env })).toBe(expected))

describe('old data looks old', () => {
  const size = { ...display(80), rows: 20 }

  test('the node does not answer: the picture says so, is dimmed, and its times stand still', () => {
    const dimmed = {
      ...size,
      paint: (colour: string, text: string) => (colour === 'dim' ? `<${text}>` : text),
    }
    const live = renderTopScreen({ ...WHAT, now: 3000 }, INITIAL_TOP_STATE, dimmed)
    const old = renderTopScreen(
      { ...WHAT, now: 65_000, problem: 'the node is gone' },
      INITIAL_TOP_STATE,
      dimmed,
    )
    expect(live[0]).toContain('live  3 of 4')
    expect(old[0]).toContain('not live: 1 min 5 s old')
    expect(old[1]).toBe('< ! the node is gone>')
    expect(old.filter((line, at) => at > 0 && line !== '' && !line.startsWith('<'))).toEqual([])
    expect(old.join()).toContain('"tests" on laptop for 12 s')
  })

  test('one machine does not answer: its row has the age of the figures', () => {
    const silent = machine('attic', { figures: { from: 'told', ageMs: 12_000, silence: 'no_answer' } })
    expect(renderTopScreen(of({ machines: [silent] }), INITIAL_TOP_STATE, size).join()).toContain(
      'metrics are 12 s old',
    )
    expect(
      renderTopScreen(of({ machines: [machine('attic')] }), INITIAL_TOP_STATE, size).join(),
    ).not.toContain('figures')
  })
})

test('text of other machines cannot move the cursor, change colours or break a line', () => {
  const evil = 'a\u001b[2J\u0007\r\nb\u202e'
  const name = evil as NodeId
  const view = of({
    machines: [machine('x', { nodeId: name, labels: [evil], version: evil })],
    tasks: [meshTask('1', evil, { now: evil, submitter: name, node: name })],
    banners: [{ code: 'x', node: name, subject: evil, fault: evil, remedy: evil }],
  })
  const panes = [
    INITIAL_TOP_STATE,
    applyKeyPress(applyKeyPress(INITIAL_TOP_STATE, 'down', view.view, 1).state, 'enter', view.view, 1).state,
  ]
  const lines = panes.flatMap((state) => renderTopScreen(view, state, { ...display(80), rows: 30 }))
  expect([...lines, ...renderTopSnapshot(view, display(80))].join('')).not.toMatch(/[\p{Cc}\u202e]/u)
})

test('in a window of any size every pane fits, and what is selected is on the screen', async () => {
  const keys = [
    'down',
    'up',
    'end',
    'home',
    'enter',
    'escape',
    '?',
    '/',
    'a',
    'c',
    'l',
    'page-down',
    'q',
    't',
    's',
    'm',
  ]
  const tasks = Array.from({ length: 30 }, (_, at) => meshTask(`${100 + at}`, `task 日本 ${at}`))
  const what = of({ tasks })
  await fc.assert(
    fc.property(
      fc.array(fc.constantFrom(...keys), { maxLength: 12 }),
      fc.integer({ min: 1, max: 220 }),
      fc.integer({ min: 1, max: 50 }),
      (typed, columns, rows) => {
        const state = typed.reduce(
          (before, key) => applyKeyPress(before, key, what.view, rows).state,
          INITIAL_TOP_STATE,
        )
        const lines = renderTopScreen(what, state, { ...display(columns), rows })
        expect(lines).toHaveLength(rows)
        for (const line of lines) expect(textWidth(line)).toBeLessThanOrEqual(columns)
        const isListed = state.pane === 'mesh' && state.filter === '' && state.selected !== undefined
        if (isListed && rows >= 8 && columns >= 4)
          expect(lines.some((line) => line.startsWith('> '))).toBe(true)
      },
    ),
  )
})
