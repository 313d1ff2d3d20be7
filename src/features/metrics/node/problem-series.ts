/** What `populi doctor` and the overview report, for alerts. */

import type { BannerView } from '../../../node/control/index.ts'
import type { Family } from '../../../node/index.ts'

export function problemFamilies(problems: readonly BannerView[]): readonly Family[] {
  const labelled = problems.map(({ code, node = '', schedule = '' }) => ({ code, machine: node, schedule }))
  return [
    {
      name: 'populi_problems',
      type: 'gauge',
      help: 'The number of problems that this machine sees in the mesh, as `populi status --json` lists them.',
      samples: [{ value: problems.length }],
    },
    {
      name: 'populi_problem',
      type: 'gauge',
      help: 'Those problems by their `code`, with the `machine` or the `schedule` that they are about.',
      samples: [...Map.groupBy(labelled, (labels) => JSON.stringify(labels)).values()].map((same) => ({
        labels: { ...same[0] },
        value: same.length,
      })),
    },
  ]
}
