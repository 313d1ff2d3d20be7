import { expect, test } from 'vitest'
import { generateTrace, parseTrace, pickJobs } from '../../../bootstrap/bench/queue-jobs.ts'

const HEADER = 'submitted_s,duration_s,gpus,team\n'
const WORKLOAD = { jobs: 3, people: ['ann', 'bob'], gpusMax: 2, load: 2 }

test('a trace is scaled to the load, without the jobs that are too large', () => {
  const trace = parseTrace(`${HEADER}100,1,1,x\n150,60,4,x\n200,60,2,y\n500,9000,1,z\n`)
  expect(pickJobs(trace, WORKLOAD, 1)).toEqual([
    { submittedSeconds: 0, durationSeconds: 4, gpus: 1, person: 'ann' },
    { submittedSeconds: 4, durationSeconds: 7, gpus: 2, person: 'bob' },
    { submittedSeconds: 16, durationSeconds: 14, gpus: 1, person: 'ann' },
  ])
})

test('the seed decides the jobs', () => {
  const pick = (seed: number) => pickJobs(generateTrace(seed), WORKLOAD, seed)
  expect(pick(1)).toEqual(pick(1))
  expect(pick(1)).not.toEqual(pick(2))
})

test.each([
  ['no header', '0,1,1,x', /line 1/],
  ['a word for a number', `${HEADER}0,long,1,x`, /line 2/],
  ['too few jobs', `${HEADER}0,1,1,x`, /3 consecutive jobs/],
])('a trace with %s is refused', (_, csv, reason) => {
  expect(() => pickJobs(parseTrace(csv), WORKLOAD, 1)).toThrow(reason)
})
