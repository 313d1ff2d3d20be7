/** Messages for agents name tool arguments instead of flags. */
import { expect, it } from 'vitest'
import { formatForAgent } from '../../../src/features/mcp/cli/agent-call.ts'
import { allTaskOptions, type TaskOption } from '../../../src/node/task-options/index.ts'

it('rewrites the flag of every task option that is a tool argument, and no other flag', () => {
  const added: TaskOption = {
    flag: '--max-open-files <n>',
    help: '',
    field: 'demand.resources.open',
    tool: { type: 'number', help: '' },
  }
  const taskOptions = allTaskOptions([{ taskOptions: [added] }])

  expect(
    formatForAgent(
      { taskOptions },
      '`--max-open-files 9`, --files, --gpu-kind, --secret, `populi mcp --on a`',
    ),
  ).toBe('`max_open_files: 9`, files, gpu_kind, --secret, `populi mcp --on a`')
})
