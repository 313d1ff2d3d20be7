import { describe, expect, it } from 'vitest'
import { splitRayCommand, wrapInRayLauncher } from '../../../src/features/ray/node/command.ts'

describe('the Python that starts Ray', () => {
  it.each([
    ['.venv/bin/python3.12 -u a.py', '.venv/bin/python3.12', '.venv/bin/python3.12 -u a.py'],
    ['uv run python a.py', 'uv run python', 'python a.py'],
    ['uv run a.py -- python', 'uv run python', 'python a.py -- python'],
    ['uv run vllm serve python', 'uv run python', 'vllm serve python'],
    ['uv run --extra gpu -m train', 'uv run --extra gpu python', 'python -m train'],
    ['uv run -p python3.12 --frozen a.py', 'uv run -p python3.12 --frozen python', 'python a.py'],
    ['uv run --extra gpu -- vllm serve', 'uv run --extra gpu python', 'vllm serve'],
    ['/opt/bin/conda run -n python python a.py', '/opt/bin/conda run -n python python', 'python a.py'],
  ])('for `%s` is `%s`', (typed, python, command) => {
    expect(splitRayCommand(typed.split(' '))).toEqual({
      python: python.split(' '),
      command: command.split(' '),
    })
  })

  it('is found by a shell for other programs, which gets their names only as arguments', () => {
    const { python, command } = splitRayCommand(['$(id)', 'a b'])
    expect(python).toEqual(['sh', '-c', expect.not.stringContaining('$(id)'), '$(id)'])
    expect(command).toEqual(['$(id)', 'a b'])
  })

  it.each(['uv run --extra gpu vllm serve', 'uv run', 'uv run --'])('is not guessed for `%s`', (typed) => {
    expect(() => splitRayCommand(typed.split(' '))).toThrow('where the options of `uv run` end')
  })
})

describe('the resources of Ray', () => {
  it.each([
    [{}, { gpus: 0 }],
    [
      { gpus: 2, cores: 0.5, memory_mib: 1000 },
      { gpus: 2, cores: 1, memoryBytes: 1000 * 2 ** 20, objectStoreBytes: 300 * 2 ** 20 },
    ],
    [
      { max_cores: 4, max_memory_mib: 100 },
      { gpus: 0, cores: 4, memoryBytes: 100 * 2 ** 20, objectStoreBytes: 80 * 2 ** 20 },
    ],
  ])('follow those of the task: %j', (resources, settings) => {
    const { argv } = wrapInRayLauncher({ argv: ['python'], env: {} }, 'desk', resources)
    expect(JSON.parse(argv[3] ?? '')).toEqual({ node: 'desk', waitSeconds: 1800, ...settings })
  })
})
