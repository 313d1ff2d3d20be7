import { execFileSync } from 'node:child_process'
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import * as fc from 'fast-check'
import { expect, onTestFinished, test } from 'vitest'
import { PYTHON } from '../../../bootstrap/python/environment.ts'
import { taskId } from '../../../src/base/index.ts'
import type { ArtifactView } from '../../../src/features/artifacts/spec.ts'
import { rankSweeps, readTaskCurves } from '../../../src/features/runs/index.ts'
import { readWrittenValues } from '../../../src/features/runs/node/run-reader.ts'
import { ValueRecorder } from '../../../src/features/runs/node/value-recorder.ts'
import { ValueStore } from '../../../src/features/runs/node/value-store.ts'
import type { Host } from '../../../src/node/index.ts'
import { DONE } from '../../node/control/fake-control.ts'

/** What the page gets for a task with this table. */
function readCurves(bytes: Buffer) {
  const control = {
    task: async () => ({ outputBytes: 0, outputBytesKept: 0 }),
    logs: async () => undefined,
    artifacts: async () => ({ artifacts: [{ name: 'm.csv' }] }),
    artifact: async (_: unknown, __: unknown, report: (event: object) => Promise<void>) => {
      for (let at = 0; at < bytes.length; at += 50)
        await report({ type: 'output', chunk: bytes.subarray(at, at + 50) })
    },
  }
  return readTaskCurves(control as never, DONE.taskId, { valuesMin: 1 })
}

/** What `populi best` gets for one task for each table, after their values were recorded. */
async function rank(tables: readonly Buffer[]) {
  const host = {
    dataDir: mkdtempSync(join(tmpdir(), 'populi-tables-')),
    clock: { wall: () => 0 },
    clockHistory: { measureAge: () => 0 },
    logger: { warn: () => expect.fail() },
    node: { submitter: { get: () => undefined } },
  } as unknown as Host
  const path = join(host.dataDir, 'm.csv')
  const rows = []
  for (const [at, bytes] of tables.entries()) {
    writeFileSync(path, bytes)
    const written = await readWrittenValues([{ name: 'm.csv', path } as ArtifactView])
    const task = { ...DONE, taskId: taskId(`${at + 1}`) }
    rows.push({ task, printed: { usual: [], others: [] }, written, tables: '' })
  }
  const store = new ValueStore({ ...host, path: join(host.dataDir, 'values.sqlite') })
  store.add(rows)
  store.close()
  const recorder = new ValueRecorder(host)
  onTestFinished(() => {
    recorder.stop()
    rmSync(host.dataDir, { recursive: true })
  })
  return rankSweeps(
    { values: recorder.read.bind(recorder) } as never,
    rows.map(({ task }) => task),
    { by: 'val_loss', direction: undefined, readsOutput: true, readUnrecorded: async () => [] },
  )
}

test.each([
  ['hidden,val_loss\r\n"(64, 64)",0.3\r\n', 0.3],
  ['note,val_loss\n"two\n7,lines",0.3\n', 0.3],
  ['layers,val_loss\n1;2\t3,0.3\n', 0.3],
  ['epoch;val_loss\n1;0,3\n', 0.3],
  ['    epoch,   val_loss\n        1,        0.3\n', 0.3],
  ['epoch,val_loss\n1,"tensor(0.3000, device=\'cuda:0\')"\n', 0.3],
  ['epoch,val_loss,\n1,0.4,\n\n2,0.3,,\n', 0.3],
  ['epoch,val_loss\n1,0.4\nepoch,lr,val_loss\n2,0.1,0.3\n', 0.3],
  ['epoch,lr,val_loss\n1,0.1,0.3\n2,0.', 0.3],
  ['day,size,val_loss\n2027-01-09,"1,234",0.3\n', 0.3],
  ['hidden,val_loss\n(64, 64),0.3\n', 'has 3 cells in line 2, and 2 in its header'],
  [',epoch,val_loss\n0,1,0.4\n2,0.3\n', 'has 2 cells in line 3, and 3 in its header'],
  ['Results\nepoch,val_loss\n1,0.3\n', 'in line 2'],
  ['note,val_loss\na,0.4\n"b,0.3\nc,0.2\n', 'has a quote that is not closed after line 2'],
  ['epoch,val_loss\n1,999\n2,"1,234"\n', 'has "1,234" as val_loss in line 3'],
  ['lr;val_loss\n0.1;1,234\n', 'has "1,234" as val_loss in line 2'],
  ['split,loss\nval,0.4\nval,3%\n', 'has "3%" as loss in line 3'],
  ['val_loss,val_loss\n0.3,0.01\n', 'has 2 columns called val_loss'],
])('the table %j gives %j', async (table, expected) => {
  const { ranked, missing, caveats } = await rank([Buffer.from(table)])
  const { curves, tableFlaw } = await readCurves(Buffer.from(table))
  const value = typeof expected === 'number' ? expected : undefined
  expect([ranked[0]?.value, curves.get('val_loss')?.last]).toEqual([value, value])
  for (const cause of [ranked[0]?.remark, missing[0], caveats[0], tableFlaw])
    expect(cause).toEqual(typeof expected === 'number' ? undefined : expect.stringContaining(expected))
})

test('a broken table without a metric is not named', async () =>
  expect(await readCurves(Buffer.from('id,text\n1,a, b\n'))).toMatchObject({ tableFlaw: undefined }))

const [QUOTE_ALL, QUOTE_NONNUMERIC, QUOTE_NONE] = [1, 2, 3]
/** A dialect with `mayBeNamed` is ambiguous for some tables. */
const DIALECTS = [
  ...['excel', 'excel-tab', 'unix'].map((dialect) => ({ writer: 'csv', options: { dialect } })),
  { writer: 'csv', options: { delimiter: ';' } },
  { writer: 'csv', options: { quoting: QUOTE_NONNUMERIC } },
  { writer: 'csv', options: { lineterminator: '\r\r\n' } },
  { writer: 'csv', options: { quoting: QUOTE_NONE, escapechar: '\\' }, mayBeNamed: true },
  { writer: 'csv', options: { delimiter: '|' }, mayBeNamed: true },
  { writer: 'pandas', options: {} },
  { writer: 'pandas', options: { index: false, na_rep: 'NA' } },
  { writer: 'pandas', options: { sep: '\t' } },
  { writer: 'pandas', options: { sep: ';', decimal: ',' } },
  { writer: 'pandas', options: { quoting: QUOTE_ALL, encoding: 'utf-8-sig' } },
  { writer: 'pandas', options: { float_format: '%.6e', encoding: 'utf-16' } },
  { writer: 'pandas', options: { decimal: ',' }, mayBeNamed: true },
]

const text = fc.oneof(
  fc.constantFrom(null, '(64, 64)', '[1, 2]', '{"a": 1, "b": 2}', 'größe', '2027-01-09 20:00'),
  fc.string({ unit: fc.constantFrom(...'a ,;\t"\'\n\\#'), maxLength: 6 }),
)
const table = fc.record({
  dialect: fc.constantFrom(...DIALECTS),
  names: fc.shuffledSubarray(['epoch', 'val_loss', 'hidden', 'note; (a, b)'], { minLength: 4 }),
  rows: fc.array(
    fc.record({ val_loss: fc.integer({ min: 1, max: 9999 }).map((n) => n / 1000), hidden: text, note: text }),
    { minLength: 2, maxLength: 5 },
  ),
})

test.skipIf(!existsSync(PYTHON))(
  "300 tables of Python's csv and pandas give the right numbers, or the cause",
  async () => {
    const drawn = await fc.sample(table, { numRuns: 300 })
    const asked = drawn.map(({ dialect, names, rows }) => ({
      ...dialect,
      names,
      rows: rows.map((row, epoch) => {
        const cells: Record<string, unknown> = { ...row, epoch, 'note; (a, b)': row.note }
        return names.map((name) => cells[name])
      }),
    }))
    const written: string[] = JSON.parse(
      execFileSync(PYTHON, [join(import.meta.dirname, 'write_tables.py')], {
        input: JSON.stringify(asked),
      }).toString(),
    )
    const files = written.map((one) => Buffer.from(one, 'base64'))
    const { ranked } = await rank(files)
    for (const [at, { dialect, rows }] of drawn.entries()) {
      const file = files[at] ?? Buffer.of()
      const about = JSON.stringify([dialect, file.toString()])
      const { curves, tableFlaw } = await readCurves(file)
      const run = ranked.find((one) => one.taskId === `${at + 1}`)
      const isNamed = 'mayBeNamed' in dialect && tableFlaw !== undefined
      expect([curves.get('val_loss')?.points, run?.value, run?.remark], about).toEqual(
        isNamed
          ? [undefined, undefined, tableFlaw]
          : [rows.map((row, epoch) => [epoch, row.val_loss]), rows.at(-1)?.val_loss, undefined],
      )
    }
  },
)
