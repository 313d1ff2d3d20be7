import { expect, test } from 'vitest'
import { KeyReader } from '../../../../src/features/overview/cli/keys.ts'

test.each([
  ['letters, also beyond ASCII', ['a?ü'], ['a', '?', 'ü']],
  ['a letter in two pieces', [Buffer.from('ü').subarray(0, 1), Buffer.from('ü').subarray(1)], ['ü']],
  ['arrows in both modes of a terminal', ['\u001b[A\u001bOB'], ['up', 'down']],
  ['an arrow that a slow line cuts', ['\u001b[', 'B', 'q'], ['down', 'q']],
  ['Escape alone', ['\u001b', 'x'], ['escape', 'x']],
  ['keys for pages, and Delete', ['\u001b[5~\u001b[6~\u001b[3~'], ['page-up', 'page-down', 'backspace']],
  ['Enter and control keys', ['\r\u007f\u0003\u000c'], ['enter', 'backspace', 'ctrl-c', 'ctrl-l']],
  ['what has no meaning here', ['\u001b[1;5A\u001b[200~\u0001z'], ['z']],
])('%s', (_, pieces, expected) => {
  const reader = new KeyReader()
  expect(pieces.flatMap((piece) => reader.read(Buffer.from(piece)))).toEqual(expected)
})
