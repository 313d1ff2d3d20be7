import { expect, test } from 'vitest'
import { LIMITS } from '../../../src/base/index.ts'
import { readCsvCurves } from '../../../src/features/runs/csv-table.ts'
import {
  listJsonFields,
  NamedNumberParser,
  TrainingMetricParser,
} from '../../../src/features/runs/metric-reader.ts'
import { LineSplitter } from '../../../src/features/runs/output-reader.ts'

function curvesOf(format: 'output' | 'jsonl', text: string, wanted?: string) {
  const reader = new TrainingMetricParser(wanted)
  const splitter = new LineSplitter((line) =>
    format === 'output' ? reader.addLine(line) : reader.addRow(listJsonFields(line)),
  )
  for (const piece of text.match(/[\s\S]{1,7}/g) ?? []) splitter.add(Buffer.from(piece))
  splitter.end()
  return reader.curves(wanted ? 1 : 2)
}

const described = (...given: Parameters<typeof curvesOf>): string => formatCurves(curvesOf(...given))
const readCsv = async (text: string) => (await readCsvCurves(Buffer.from(text), undefined, 1)).found

const formatCurves = (curves: ReturnType<typeof curvesOf>): string =>
  [...curves].map(([name, { axis, points }]) => `${name} by ${axis}: ${points.join(' ')}`).join('; ')

test.each([
  [
    'step 0: train loss 4.2, val loss 4.3\nstep 250: train loss 1.9, val loss 2.1',
    'train loss by step: 0,4.2 250,1.9; val loss by step: 0,4.3 250,2.1',
  ],
  [
    "{'loss': 2.5, 'learning_rate': 5e-05, 'epoch': 0.1}\n{'loss': 1e-3, 'epoch': 0.2}",
    'loss by epoch: 0.1,2.5 0.2,0.001',
  ],
  [
    'Epoch [1/5], Step [100/600], Loss: 0.5\nEpoch [2/5], Step [50/600], Loss: 0.25',
    'loss by sample: 1,0.5 2,0.25',
  ],
  [
    '\u001b[32m 10%|#| loss=0.9\u001b[0m\r 20%|##| loss=nan\r 30%|###| loss=.7]',
    'loss by sample: 1,0.9 2,0.7',
  ],
  [
    '3/3 - 1s - loss: 0.6 - val_loss: 0.7\r\n3/3 - 1s - loss: 0.4 - val_loss: 0.5\r\n',
    'loss by sample: 1,0.6 2,0.4; val_loss by sample: 1,0.7 2,0.5',
  ],
  [
    'epoch 1 val_acc=0.5 accepted 7\nepoch 2 val_acc=0.75 accepted 9\ntest accuracy: 70.5%\ntest accuracy: 71%',
    'val_acc by epoch: 1,0.5 2,0.75; test accuracy by sample: 1,70.5 2,71',
  ],
  ['step 500/10,000 | loss 1,500.5\nstep 1,000/10,000 | loss 750,', 'loss by step: 500,1500.5 1000,750'],
  ['loss info follows\nloss information: none', ''],
  ['the loss is fine\nfinal loss 0.3\nwrote 3 files\nwrote 4 files', ''],
])('the output %j', (text, expected) => expect(described('output', text)).toBe(expected))

test('a CSV file may have a byte order mark, quotes, text and empty cells, but needs a header', async () => {
  const text = '\ufeff"Step",loss,val,note\r\n1,3,,a\r\n2,2,5,b\r\n3,1,4,c\r\n'
  expect(formatCurves(await readCsv(text))).toBe('loss by step: 1,3 2,2 3,1; val by step: 2,5 3,4')
  expect(formatCurves(await readCsv('1,3\n2,2\n3,1\n'))).toBe('')
})

test('lines of JSON that are broken or no objects are skipped', () => {
  const text = '{"iter":1,"loss":2,"tag":"a"}\nnull\n{"iter":5,"loss":1}\n{"iter":9,"lo'
  expect(described('jsonl', text)).toBe('loss by iter: 1,2 5,1')
})

test.each([
  ['output', 'step 1 loss 2\nstep 2 loss 1\nstep 3 loss nan\nstep 4 loss -inf', 'step 3'],
  ['output', 'loss=NaN', 'sample 1'],
  ['output', 'loss=2\nloss=nan\nloss=1', undefined],
  ['jsonl', '{"step": 1, "loss": 2}\n{"step": 2, "loss": NaN}', 'step 2'],
] as const)('the %s %j has diverged since %s', (format, text, since) =>
  expect(curvesOf(format, text).get('loss')).toHaveProperty('nanSince', since),
)

test('a long curve is averaged, and keeps its last value', () => {
  const lines = Array.from({ length: 2 * LIMITS.pageCurvePointsMax }, (_, at) => `step ${at} loss ${at % 2}`)
  const { points = [], last } = curvesOf('output', lines.join('\n')).get('loss') ?? {}
  expect([points.length, points[0], last]).toEqual([LIMITS.pageCurvePointsMax, [0.5, 0.5], 1])
})

const KERAS =
  '\u001b[1m4/4\u001b[0m \u001b[1m0s\u001b[0m 12ms/step - loss: 0.1292 - mae: 0.2941 - r2_score: 0.9675 - val_loss: 0.0359 - val_mae: 0.1566 - val_r2_score: 0.9910\n'

test.each([
  ['val_mae', KERAS, 0.1566],
  ['mae', KERAS, 0.2941],
  ['eval_r2', "{'eval_loss': '0.2886', 'eval_r2': '0.9274', 'eval_runtime': '0.0048', 'epoch': '3'}", 0.9274],
  ['test/r2', '│          test/r2          │    0.9947713017463684     │', 0.9947713017463684],
  ['acc@1', ' * Acc@1 69.758 Acc@10 89.078', 69.758],
  ['loss', "loss: tensor(0.1, device='cuda:0', grad_fn=<MseLossBackward0>)", 0.1],
  ['f1', "{'f1': np.float64(0.5), 'macro_f1': 0.4}", 0.5],
  ['map50(b)', 'mAP50(B)=0.25', 0.25],
  ['epoch', 'stopped at epoch 7', 7],
])('%s can be asked for in %j, and is recorded without that', (name, text, value) => {
  expect(curvesOf('output', text, name).get(name)?.last).toBe(value)
  const recorded = new NamedNumberParser()
  recorded.add(text)
  expect(recorded.finish().values.get(name)).toEqual({ last: value })
})

test('other numbers are no metrics unless they are asked for or validation values', () =>
  expect([...curvesOf('output', KERAS.repeat(2)).keys()]).toEqual([
    'loss',
    'val_loss',
    'val_mae',
    'val_r2_score',
  ]))

test('a name that is asked for is kept beyond the limit of metrics', () => {
  const lines = Array.from({ length: LIMITS.pageMetricsMax }, (_, at) => `loss_${at} 1\n`)
  expect(curvesOf('output', `${lines.join('')}f1 2`, 'f1').has('f1')).toBe(true)
})

test.each([
  [
    'a row that keeps its learning rate and accuracy',
    'epoch,loss,acc,lr\n1,0.2,0.9,0.1\n2,,0.1,0.1\n3,,0.1,0.1',
    'epoch 2',
  ],
  ['after NaN', 'epoch,loss\n1,2\n2,nan\n3,', 'epoch 2'],
  ['a last row with a test result', 'epoch,loss,test_acc\n1,0.3,\n2,0.2,\n2,,0.9', undefined],
  ['rows that take turns', 'step,loss,lr\n1,,0.1\n1,0.3,\n2,,0.1\n2,0.2,\n3,,0.1', undefined],
])('an empty loss in a CSV file: %s', async (_, text, nanSince) => {
  expect((await readCsv(text)).get('loss')).toMatchObject({ nanSince })
})
