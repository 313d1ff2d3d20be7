import { expect, test } from 'vitest'
import { TaskOutputLineBuffer } from '../../../src/features/overview/output-lines.ts'

test('a progress bar that was drawn a thousand times shows its last state', () => {
  const output = new TaskOutputLineBuffer()
  output.add(Buffer.from(`${Array.from({ length: 1000 }, (_, at) => `\rstep ${at}`).join('')}\ndone`))
  expect(output.lines).toEqual(['step 999', 'done'])
})
