/** Judges a run of `.ci/run` by the exit codes of its stages, the reports of vitest, and the list of allowed skips. */
import { z } from 'zod'

const FAILURE_LINES = 50
const SLOWEST_FILES = 8

export const skipsSchema = z.array(
  z.strictObject({ file: z.string(), test: z.string().default(''), reason: z.string().min(1) }),
)

export const reportSchema = z.object({
  testResults: z.array(
    z.object({
      name: z.string(),
      startTime: z.number(),
      endTime: z.number(),
      assertionResults: z.array(
        z.object({ fullName: z.string(), status: z.string(), tags: z.array(z.string()).default([]) }),
      ),
    }),
  ),
})

export interface Stage {
  readonly name: string
  readonly exitCode: number
  readonly seconds: number
  readonly log: string
  /** Their names are relative to the repository. */
  readonly files: z.output<typeof reportSchema>['testResults']
}

/** @param wallSeconds less than the sum of the stages, if some have run side by side. */
export function summarize(
  stages: readonly Stage[],
  skips: z.output<typeof skipsSchema>,
  wallSeconds = stages.reduce((sum, { seconds }) => sum + seconds, 0),
): { readonly lines: readonly string[]; readonly hasPassed: boolean } {
  const tests = stages.flatMap((stage) =>
    stage.files.flatMap((file) => file.assertionResults.map((test) => ({ ...test, file: file.name, stage }))),
  )
  const passed = tests.filter(({ status }) => status === 'passed')
  const failed = tests.filter(({ status }) => status === 'failed')
  const skipped = tests
    .filter(({ status }) => status !== 'passed' && status !== 'failed')
    .filter(({ tags }) => !tags.includes('nightly'))
  const unlisted = skipped.filter(
    ({ file, fullName }) => !skips.some((skip) => skip.file === file && fullName.includes(skip.test)),
  )
  const failedStages = stages.filter(({ exitCode }) => exitCode !== 0)
  // A drill, the linter or a file that cannot be loaded has no failed test to count.
  const uncounted = failedStages.filter((stage) => !failed.some((test) => test.stage === stage))
  const failures = failed.length + unlisted.length + uncounted.length
  const lines = [
    ...formatTimes(stages, wallSeconds),
    ...failedStages.flatMap(({ name, log }) => ['', `== why ${name} failed`, ...extractFailure(log)]),
    ...failed.map(({ file, fullName }) => `failed: ${file}: ${fullName}`),
    ...unlisted.map(({ file, fullName }) => `skipped, but not in .ci/skips.toml: ${file}: ${fullName}`),
    '',
    `${passed.length} passed, ${failures} failed, ${skipped.length - unlisted.length} skipped`,
  ]
  return { lines, hasPassed: failures === 0 }
}

function formatTimes(stages: readonly Stage[], wallSeconds: number): readonly string[] {
  const row = (seconds: number, name: string): string => `${seconds.toFixed(0).padStart(6)} s  ${name}`
  const slowest = stages
    .flatMap(({ files }) => files)
    .map(({ name, startTime, endTime }) => ({ name, seconds: (endTime - startTime) / 1000 }))
    .toSorted((one, other) => other.seconds - one.seconds)
    .slice(0, SLOWEST_FILES)
  return [
    ...(slowest.length === 0 ? [] : ['', '== slowest test files']),
    ...slowest.map(({ seconds, name }) => row(seconds, name)),
    '',
    '== stages',
    ...stages.map(({ seconds, name, exitCode }) => row(seconds, exitCode === 0 ? name : `${name} FAILED`)),
    row(wallSeconds, 'in all'),
  ]
}

/** For those who see only the end of the output. It comes from the log, because the reports lack the errors of hooks. */
function extractFailure(log: string): readonly string[] {
  const lines = log.trimEnd().split('\n')
  const first = lines.findIndex((line) => /Failed Suites|Failed Tests|Unhandled Errors/.test(line))
  return first < 0 ? lines.slice(-FAILURE_LINES) : lines.slice(first, first + FAILURE_LINES)
}
