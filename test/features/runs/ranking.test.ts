import { expect, test } from 'vitest'
import { isSameName } from '../../../src/features/runs/metric-names.ts'
import { listJsonFields, TrainingMetricParser } from '../../../src/features/runs/metric-reader.ts'
import { chooseRankingMetric, listCaveats, rankRuns } from '../../../src/features/runs/ranking.ts'
import type { TaskView } from '../../../src/node/control/index.ts'

function buildRun(name: string, output: string, state = 'completed', fields = {}) {
  const parser = new TrainingMetricParser('precision')
  const lines = output.split('\n')
  if (output.startsWith('epoch,')) {
    const [names = [], ...rows] = lines.map((line) => line.split(','))
    const parseCell = (cell = '') => (cell === '' ? null : /^[\d.-]+$/.test(cell) ? Number(cell) : cell)
    for (const row of rows) parser.addRow(names.map((name, at) => [name, parseCell(row[at])]))
  } else if (output.startsWith('{"step')) for (const line of lines) parser.addRow(listJsonFields(line))
  else for (const line of lines) parser.addLine(line)
  const task = { taskId: '1', name, state, argv: [], ...fields } as unknown as TaskView
  return { task, curves: parser.curves(1), notice: undefined }
}

test('completed runs are first, and a diverged Trainer with its loss of 0 is last', () => {
  const { ranked } = rankRuns(
    [
      buildRun('diverged', "{'loss': '0', 'grad_norm': 'nan', 'learning_rate': '8.333e+07', 'epoch': '3'}"),
      buildRun('silent', ''),
      buildRun('running', 'loss 0.1', 'running'),
      buildRun('worse', 'loss 0.4'),
      buildRun('best', "{'loss': '0.3434', 'grad_norm': '1.043', 'learning_rate': '0.008333', 'epoch': '3'}"),
    ],
    'loss',
  )
  expect(ranked.map(({ name }) => name)).toEqual(['best', 'worse', 'running', 'silent', 'diverged'])
  expect(ranked.at(-1)).toMatchObject({
    value: undefined,
    remark: 'diverged: grad_norm is not finite since epoch 3',
  })
})

test.each([
  ["{'loss': '0'}\n{'eval_loss': 'nan', 'eval_r2': 'nan'}", true],
  ['loss: inf - mae: inf - r2_score: 0.0000e+00', true],
  ['loss 2 grad_norm inf\nloss 1 grad_norm 3', undefined],
  ['loss 1 precision nan', undefined],
  ['loss 1 loss_scale inf', undefined],
  ['best_loss=inf\nloss 1', undefined],
])('whether %j has diverged: %s', (output, isDiverged) =>
  expect(rankRuns([buildRun('a', output)], 'loss').ranked[0]?.isDiverged).toBe(isDiverged),
)

test.each([
  [
    'highest',
    false,
    'auroc val_dice r2 top1 ndcg@10 eval_exact_match acc@1 eval_f1 map50 miou rougel neg_log_loss gloss_acc lossless_score win_loss_ratio',
  ],
  [
    'lowest',
    false,
    'loss valloss top1_error top5_err dice_loss loss_iou reward_loss brier_score fid_score val_mae wer ppl',
  ],
  ['lowest', true, 'wobble heatmap'],
])('%s first, assumed %s: %s', (direction, isAssumed, names) => {
  for (const name of names.split(' '))
    expect(rankRuns([], name), name).toMatchObject({ direction, isAssumed })
})

test.each([
  ['loss 0.1 val_loss 0.4 best_val_loss 0.3', 'val_loss', 0.4],
  ['Validation epoch 1, accuracy: 0.6\nTrain epoch 2, accuracy: 0.99', 'validation accuracy', 0.6],
  ['val Loss: 0.2 Acc: 0.9\ntrain Loss: 0.1 Acc: 0.99', 'val loss', 0.2],
  ['loss 0.1 val_acc 0.7 test_loss 0.3', 'val_acc', 0.7],
  [
    'Test set: Average loss: 0.0271, Accuracy: 9912/10000 (99%)\nTrain Epoch: 14 [59520/60000 (99%)]\tLoss: 0.001',
    'test loss',
    0.0271,
  ],
  ["{'eval_loss': '0.28', 'eval_runtime': '0.1'}\n{'train_loss': '1.2', 'epoch': '3'}", 'eval_loss', 0.28],
  ['data/test.csv test=1 eval_every 5 loss 0.1', 'loss', 0.1],
])('without a name, %j ranks by %s', (output, metric, value) => {
  const run = buildRun('a', output)
  expect(chooseRankingMetric([run])).toBe(metric)
  expect(rankRuns([run], metric).ranked[0]?.value).toBe(value)
})

test('a name means the last number after it, whichever part of the data its line names', () => {
  const run = buildRun('a', 'Validation: loss 0.6\nTrain: loss 0.1')
  expect(rankRuns([run], 'loss').ranked[0]?.value).toBe(0.1)
})

/** V is better in the first member, and T in the second. G is a member's grid value. */
test.each([
  ['Namespace(lr=0.1, eval_loss_every=100)\nepoch 3 loss V', 'loss'],
  ['Namespace(eval_loss_every=G)\nepoch 3 loss V', 'loss'],
  ['Namespace(target_val_loss=G)\nepoch 3 loss V', 'loss'],
  ["Namespace(mode='eval', precision=16)\nepoch 3 loss V", 'loss'],
  ['Namespace(val_loss_weight=1.0)\nloss T val_acc -V', 'val_acc'],
  ['Namespace(val_loss_weight=T)\nloss T val_acc -V', 'val_acc'],
  ['Namespace(val_loss_weight=T)\nloss V', 'loss'],
  ['step 1 loss V val_loss_weight T', 'loss'],
  ['Namespace(target_val_loss=T, val_loss_mix=T)\nstep 1 loss 0.9\nstep 2 loss V', 'loss'],
  ['val_loss T\nstep 1 loss 0.9\nstep 2 loss V', 'loss'],
  ['step 1 loss 0.9\nval_loss V\nstep 2 loss T', 'val_loss'],
  ['val_loss V\nloss T', 'val_loss'],
  ['[3]\tvalidation_0-logloss:T\tvalidation_1-logloss:V', 'validation_1-logloss'],
  ['[3]\tvalidation_0-rmse:T\tvalidation_1-rmse:V', 'validation_1-rmse'],
  ['epoch,phase,loss\n3,val,V\n3,train,T', 'val_loss'],
  ['{"step":1,"loss":V,"split":"val"}\n{"step":1,"loss":T,"split":"train"}', 'val_loss'],
  ['{"loss":V,"split":"val"}\n{"loss":T,"split":"train"}', 'val loss'],
  ['{"step":1,"train":{"loss":T},"val":{"loss":V}}', 'val/loss'],
  ['Epoch(train) [1][9/9] loss: T\nEpoch(val) [1][5/5] time: T accuracy/top1: -V', 'val accuracy/top1'],
  ['loss T val_f1 -V val_auc -V', 'val_f1'],
  ['loss T val_f1_macro -V', 'val_f1_macro'],
  ['train_loss T val_time T val_rmse V val_mae V', 'val_rmse'],
  ['loss (val): V loss (train): T', 'val loss'],
  ['epoch,val/box_loss,metrics/mAP50(B),metrics/mAP50-95(B)\n1,T,-T,-V', 'metrics/map50-95(b)'],
])('a sweep that prints %j ranks by %s', (text, metric) => {
  const read = [
    { name: 'worse', V: '0.4', T: '0.1', G: '5' },
    { name: 'better', V: '0.3', T: '0.2', G: '7' },
  ].map(({ name, ...values }) => {
    const output = text.replace(/\b[VTG]\b/g, (letter) => values[letter as 'V'])
    return buildRun(name, output, 'completed', { values: { g: values.G } })
  })
  expect(chooseRankingMetric(read)).toBe(metric)
  expect(rankRuns(read, metric).ranked[0]?.name).toBe('better')
})

test.each([
  ['epoch,loss,val_loss\n1,0.21,0.1\n2,,\n3,,', undefined],
  ['{"step":1,"val_loss":0.1}\n{"step":2,"val_loss":null}', undefined],
  ['epoch,loss,val_loss\n1,,0.1\n2,0.2,', 0.1],
])('the val_loss of the table %j is %s', (table, value) =>
  expect(rankRuns([buildRun('a', table)], 'val_loss').ranked[0]?.value).toBe(value),
)

test.each([
  ['val acc', true],
  ['acc/val', true],
  ['validation accuracy', true],
  ['acc', false],
  ['test_acc', false],
  ['best_val_acc', false],
])('whether %j is val_acc: %s', (name, isSame) => expect(isSameName(name, 'val_acc')).toBe(isSame))

test.each([
  [['a1-x', 'a1-x'], 0],
  [['a1', 'a1-x'], 0],
  [['a1-x', 'b2-x'], 1],
  [['a1', 'a1-x', 'a1-y'], 1],
])('the states %j of a data set have %i caveats', (states, count) => {
  const read = states.map((state) =>
    buildRun('a', 'loss 1', 'completed', { datasets: [{ name: 'd', state }] }),
  )
  expect(listCaveats(read, 'loss', [], 0)).toEqual(
    Array(count).fill(expect.stringContaining('different states of the data set d')),
  )
})

test('a completed run without the value is named', () => {
  const read = [buildRun('a', 'val_loss 1'), buildRun('b', 'loss 1')]
  const { ranked } = rankRuns(read, 'val_loss')
  expect(ranked[1]?.remark).toBe('it has no val_loss')
  expect(listCaveats(read, 'val_loss', ranked, 0)).toEqual(['b completed without a value of val_loss'])
})
