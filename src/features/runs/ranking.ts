/** Sorts the runs of a sweep by one metric, for `populi best` and the dashboard. */

import type { TaskView } from '../../node/control/index.ts'
import { nameOfTask } from '../anywhere/spec.ts'
import type { MetricCurve } from './spec.ts'

type Direction = 'highest' | 'lowest'

interface RunMetrics {
  readonly task: TaskView
  readonly curves: ReadonlyMap<string, MetricCurve>
  readonly notice: string | undefined
}

export interface RankedRun extends Pick<TaskView, 'taskId' | 'state' | 'argv' | 'values'> {
  readonly name: string
  /** The last value. Absent if there is none, if it is not finite, or if the run has diverged. */
  readonly value: number | undefined
  /** Why there is no value. */
  readonly remark: string | undefined
  readonly isDiverged?: boolean
}

/** Matches whole words of a name, because `gloss` is no loss and `heatmap` is no mAP. */
const anyWord = (words: string): RegExp => new RegExp(`(?<![a-z])(?:${words.replaceAll(' ', '|')})(?![a-z])`)

const LOSS_WORDS = '[a-z]*(?<!(?<![a-z])g)loss(?:es)?'
const LOSS = anyWord(`${LOSS_WORDS} grad_norm`)
const NO_LOSS = /loss[_ -]?scale|win[_ /-]?loss/
/** The best loss so far begins as infinity. */
const BEST_SO_FAR = anyWord('best min')
/** The scorers of scikit-learn, such as `neg_log_loss`. */
const NEGATED = /(?<![a-z])neg_(?:.*(?:loss|error|score|deviance)|(?:r?msl?e|mae|mape)(?![a-z]))/
const LOWER_IS_BETTER = anyWord(
  `${LOSS_WORDS} err errors? r?msl?e mae s?mape [wc]er eer fpr ppl perplexity nll kl bp[bc] [fk]id lpips ece brier crossentropy distance hausdorff regret cost latency runtime time`,
)
const HIGHER_IS_BETTER = anyWord(
  '[a-z]*acc [a-z]*accuracy [a-z]*auc auroc auprc f1 r2 top\\d+ [a-z]*score rewards? returns? precision recall sensitivity specificity [a-z]*bleu rouge[a-z]* meteor [a-z]*iou jaccard dice psnr ssim m?ap ndcg mrr hits? exact.?match em mcc matthews kappa pearsonr? spearmanr? corr correlation pass success win throughput per_second',
)

function findDirection(metric: string): Direction | undefined {
  if (NEGATED.test(metric)) return 'highest'
  // The error decides in names such as `top1_error`, `loss_dice` and `brier_score`.
  if (LOWER_IS_BETTER.test(metric) && !NO_LOSS.test(metric)) return 'lowest'
  return HIGHER_IS_BETTER.test(metric) ? 'highest' : undefined
}

/** Every loss counts, because the Trainer of Transformers prints a training loss that is NaN as 0. */
function describeDivergence(curves: RunMetrics['curves']): string | undefined {
  const found = [...curves].find(
    ([name, { nanSince }]) => nanSince && LOSS.test(name) && !NO_LOSS.test(name) && !BEST_SO_FAR.test(name),
  )
  return found && `diverged: ${found[0]} is not finite since ${found[1].nanSince}`
}

/** Completed runs come first, then the others, then those without a value, and diverged ones last. */
export function rankRuns(
  read: readonly RunMetrics[],
  metric: string,
  direction?: Direction,
): { direction: Direction; isAssumed: boolean; ranked: readonly RankedRun[] } {
  const known = direction ?? findDirection(metric)
  const sign = known === 'highest' ? -1 : 1
  const groupOf = ({ value, state, isDiverged }: RankedRun): number =>
    isDiverged ? 3 : value === undefined ? 2 : Number(state !== 'completed')
  const ranked = read
    .map(({ task, curves, notice }): RankedRun => {
      const { taskId, state, argv, values } = task
      const { last, nanSince } = curves.get(metric) ?? {}
      const divergence = describeDivergence(curves)
      const invalid = divergence ?? (nanSince && `not finite since ${nanSince}`)
      return {
        taskId,
        name: nameOfTask(task),
        state,
        argv,
        ...(values && { values }),
        value: invalid ? undefined : last,
        remark: invalid ?? (last === undefined ? notice : undefined),
        ...(divergence && { isDiverged: true }),
      }
    })
    .sort((one, other) => groupOf(one) - groupOf(other) || sign * ((one.value ?? 0) - (other.value ?? 0)))
  return { direction: known ?? 'lowest', isAssumed: known === undefined, ranked }
}
