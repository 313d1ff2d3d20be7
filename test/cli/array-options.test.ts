import { execFileSync } from 'node:child_process'
import { expect, it, vi } from 'vitest'
import { LIMITS } from '../../src/base/index.ts'
import { expandPlaceholders } from '../../src/base/values/index.ts'
import { ArrayProgress } from '../../src/cli/array-progress.ts'
import { withArrayLine } from '../../src/node/submitter/member-task.ts'
import { FakeControl } from '../node/control/fake-control.ts'
import { cli } from './support.ts'

async function submitted(words: readonly string[], stdin: readonly string[] | AsyncIterable<Uint8Array>) {
  const control = new FakeControl()
  const submit = vi.spyOn(control, 'submit')
  const ended = await cli(['submit', ...words], { control, stdin })
  return { ...ended, array: submit.mock.lastCall?.[0].array, argv: submit.mock.lastCall?.[0].argv }
}

async function* bytes(...pieces: readonly Uint8Array[]) {
  yield* pieces
}

it.each([
  [['--each', '-', '--', 'x'], ['\r\n\n'], 'standard input has none'],
  [['--each', '/no/such/list', '--', 'x'], [], 'ENOENT'],
  [['--each', '-', '--', 'x'], ['a'.repeat(LIMITS.argumentBytesMax)], 'lines that fit into an argument'],
  [['--each', '-', '--array', '1-3', '--', 'x'], ['a'], '`--each` does not work together with `--array`'],
  [['--everywhere', '--on', 'attic', '--', 'x'], [], '`--on` does not work together with `--everywhere`'],
  [['--array', '1-3', '--max-args', '2', '--', 'x'], [], '--each beside it'],
  [['--each', '-', '--max-args', '2', '--', 'convert', '{}', '{.}.png'], ['a'], 'only placeholder'],
  [['--each', '-', '--max-args', '2', '--', 'sh', '-c', '{}'], ['a'], 'instead of scripts'],
  [['--each', 'a', '--each', 'b', '--', 'x'], [], 'one list'],
  [['--each', '-', '--', 'python3', '-c', 'print("{/}")'], ['a'], 'POPULI_ARRAY_LINE'],
  [['--each', '-', '--', 'sh', '-c', 'gzip {}'], ['a'], 'POPULI_ARRAY_LINE'],
  [
    ['--each', '-', '--', 'nice', '/bin/bash', '-o', 'pipefail', '-euc', '--', 'gzip "{}"'],
    ['a'],
    'POPULI_ARRAY_LINE',
  ],
])('submit %j is refused with its cause', async (words, stdin, cause) => {
  const { code, err, array } = await submitted(words, stdin)
  expect([code, array]).toEqual([2, undefined])
  expect(err).toContain(cause)
})

it.each([
  [['sh', '-c', '{}']],
  [['sh', '-c', 'gzip "$1"', 'sh', '{}']],
  [['python3', 'train.py', '-c', 'configs/{}.yaml']],
  [['sh', 'script.sh', '{}']],
])('a line may reach a shell as an argument or as its whole script: %j', async (argv) => {
  const { array } = await submitted(['--each', '-', '--', ...argv], ['a\r', '\nb'])
  expect(array).toMatchObject({ indices: [[1, 2]], lines: ['a', 'b'] })
})

it.each([
  ['clips/a b.tar.gz', 'clips/a b.tar.gz|clips/a b.tar|a b.tar.gz|a b.tar|clips|7|{x}'],
  ['v1.0/{.}$&', 'v1.0/{.}$&|v1.0/{|{.}$&|{|v1.0|7|{x}'],
  ['v1.0/a', 'v1.0/a|v1.0/a|a|a|v1.0|7|{x}'],
  ['a', 'a|a|a|a|.|7|{x}'],
])('the placeholders for %s', (line, expected) => {
  expect(expandPlaceholders('{}|{.}|{/}|{/.}|{//}|{#}|{x}', line, 7)).toBe(expected)
})

it('a line of blanks is skipped, and other lines keep their blanks', async () => {
  const { array } = await submitted(['--each', '-', '--', 'x'], ['a\n \t\n b \n'])
  expect(array).toMatchObject({ indices: [[1, 2]], lines: ['a', ' b '] })
})

it('a list in another encoding is refused with its line', async () => {
  const { err } = await submitted(['--each', '-', '--', 'x'], bytes(Buffer.from('a\nb\xfc\n', 'latin1')))
  expect(err).toContain('line 2 is in another encoding')
})

it('the progress bar has the counts and the time left, and is cleared at the end', async () => {
  const written: string[] = []
  let polls = 0
  const io = {
    stderr: { isTerminal: true, columns: 100, write: async (text: string) => void written.push(text) },
    now: () => polls * 10_000,
    pause: async () => (polls === 2 ? progress.end() : undefined),
  }
  const task = async () => {
    polls += 1
    return {
      taskId: '1',
      array: { size: 100, completed: 24 * polls, failed: polls, unfinished: 9, running: 8 },
    }
  }
  const progress: ArrayProgress = new ArrayProgress({ io, client: { task } } as never)
  await progress.follow(['1' as never])
  expect(written.map((text) => text.replace('\r\x1b[K', ''))).toEqual([
    '[#####---------------] 25/100 done, 8 running, 1 failed',
    '[##########----------] 50/100 done, 8 running, 2 failed, 20 s left',
    '',
  ])
})

it.each([
  ['--array 1-2 -- echo {}', '$POPULI_ARRAY_INDEX'],
  ['--each - -- train --rate={1} {2}', '{} is the whole line'],
  ['--each - -- echo {}', undefined],
  ['--array 1-2 -- find -exec ls {} +', undefined],
])('D5: `submit %s` has the advice %s', async (line, advice) => {
  const { err } = await submitted(line.split(' '), ['a b'])
  expect(/is passed on as it is.*/.exec(err)?.[0]).toEqual(advice && expect.stringContaining(advice))
})

it.each([
  [
    ['printf', '<%s>'],
    ['printf', '<%s>'],
  ],
  [
    ['printf', '<%s>', '{}', 'last'],
    ['sh', '-c', 'printf "<%s>" "$@" last', 'sh'],
  ],
  [
    ['sh', '-c', 'echo $#: "$@"'],
    ['sh', '-c', 'echo $#: "$@"', 'sh'],
  ],
])('--max-args gives %j what xargs gives', async (command, ofXargs) => {
  const input = 'a b\0two\nlines\0-c\0{}\0e\0'
  const { array, argv = [] } = await submitted(['--each', '-', '--max-args', '2', '--', ...command], [input])
  const outputs = array?.lines?.map((line, at) => {
    const [program = '', ...words] = withArrayLine(
      { argv, env: {} },
      { lines: Array(at + 1).fill(line) },
      at + 1,
    ).argv
    return execFileSync(program, words, { encoding: 'utf8' })
  })
  expect(outputs).toHaveLength(3)
  expect(outputs?.join('')).toBe(
    execFileSync('xargs', ['-0', '-n2', ...ofXargs], { input, encoding: 'utf8' }),
  )
})

it('--max-args gives a member fewer lines if they would be too long', async () => {
  const { array } = await submitted(
    ['--each', '-', '--max-args', '1000', '--', 'x'],
    [`${'a'.repeat(999)}\n`.repeat(200)],
  )
  expect(array?.lines?.map((line) => line.split('\0').length)).toEqual([131, 69])
})

it.each([
  ['lr=0.1,0.01,bs=16,32', '--grid lr=0.1,0.01 --grid bs=16,32'],
  ['lr=0.1,0.01 bs=16', '--grid lr=0.1,0.01 --grid bs=16'],
  ['lr=0.1 0.01', '--grid lr=0.1,0.01'],
  ['lr=0.1;0.01', '--grid lr=0.1,0.01'],
  ['lr=[0.1, 0.01]', '--grid lr=0.1,0.01'],
  ['lr={0.1,0.01}', '--grid lr=0.1,0.01'],
  ['lr=1..5', '--grid lr=1,2,3,4,5'],
  ['lr={1..3},7', '--grid lr=1,2,3,7'],
  ['lr=1..500', '--grid lr=$(seq -s, 1 500)'],
  ['lr=0.1,0.01', undefined],
  ['lr=[8,8],[4,4]', undefined],
  ['lr=a cat,a dog', undefined],
  ['lr=opt=sgd,opt=adam', undefined],
  ['lr=none,opt=adam,opt=sgd', undefined],
  ['lr=../a,../b', undefined],
])('--grid %s is submitted as typed, and the notice suggests %s', async (typed, meant) => {
  const { code, err } = await submitted(['--grid', typed, '--', 'x', '{lr}'], [])
  expect([code, /`(--grid .*)`/.exec(err)?.[1]]).toEqual([0, meant])
})

it('every --gpu-model counts, and one that would exclude or compare is refused', async () => {
  const control = new FakeControl()
  const submit = vi.spyOn(control, 'submit')
  const type = (...models: string[]) =>
    cli(['submit', ...models.map((one) => `--gpu-model=${one}`), 'x'], { control })
  for (const model of ['!4090', '^4090', '-4090', 'A100,!4090', 'RTX -4090', '>3090', 'not 4090'])
    expect(await type(model)).toMatchObject({ code: 2, err: expect.stringContaining('that you accept') })
  await type('3090', 'A100-SXM4,H100')
  expect(submit.mock.calls.map(([{ demand }]) => demand?.resources?.gpu_model)).toEqual([
    '3090,A100-SXM4,H100',
  ])
})
