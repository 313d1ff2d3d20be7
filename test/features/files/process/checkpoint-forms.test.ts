import { execFileSync, spawnSync } from 'node:child_process'
import { statSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import {
  hasBlankBlock,
  readCheckpointForm,
} from '../../../../src/features/files/process/copies/checkpoint-forms.ts'
import { temporaryFolder } from './support.ts'

const WRITE = `
import json, pickle, struct, zipfile
state = {"loss": float("nan"), "weights": list(range(500))}
with zipfile.ZipFile("last.pt", "w") as archive: archive.writestr("data", bytes(200_000))
with open("state.pkl", "wb") as file: pickle.dump(state, file)
with open("state.json", "w") as file: json.dump(state, file)
with open("rows.json", "w") as file: file.write('{"a": 1}\\n{"a": 2}\\n')
header = json.dumps({"__metadata__": {}, "w": {"data_offsets": [0, 400]}}).encode()
with open("model.safetensors", "wb") as file: file.write(struct.pack("<Q", len(header)) + header + bytes(400))
for name, kind, shape, count in [("w.npy", "<f4", "(20, 5)", 400), ("one.npy", "<U100", "()", 400), ("objects.npy", "|O", "(9,)", 400)]:
    header = ("{'descr': '%s', 'fortran_order': False, 'shape': %s, }" % (kind, shape)).ljust(117).encode() + b"\\n"
    with open(name, "wb") as file: file.write(b"\\x93NUMPY\\x01\\x00" + struct.pack("<H", len(header)) + header + bytes(count))
header = "{'descr': '<f4', 'fortran_order': False, 'shape': (1000000,), }".ljust(117).encode() + b"\\n"
with open("mapped.npy", "wb") as file: file.write(b"\\x93NUMPY\\x01\\x00" + struct.pack("<H", len(header)) + header); file.truncate(4000128)
with open("raw", "wb") as file: file.write(bytes(400))
`

const hasPython = spawnSync('python3', ['--version']).status === 0

test.runIf(hasPython)(
  'files that Python has written are told from their first three quarters, and other formats are not judged',
  () => {
    const cwd = temporaryFolder()
    execFileSync('python3', ['-c', WRITE], { cwd })
    const readBeforeAndAfterCut = (name: string) => {
      const location = join(cwd, name)
      const before = readCheckpointForm(location)
      truncateSync(location, Math.floor(statSync(location).size * 0.75))
      return `${before} ${readCheckpointForm(location)}`
    }
    const expected = {
      'last.pt': 'terminated cut',
      'state.pkl': 'terminated undefined',
      'state.json': 'whole cut',
      'rows.json': 'undefined cut',
      'model.safetensors': 'whole cut',
      'w.npy': 'whole cut',
      'one.npy': 'whole cut',
      'objects.npy': 'undefined undefined',
      'mapped.npy': 'undefined cut',
      raw: 'undefined undefined',
    }
    expect(
      Object.fromEntries(Object.keys(expected).map((name) => [name, readBeforeAndAfterCut(name)])),
    ).toEqual(expected)
  },
)

test('a block of zeros is found at the start, in the middle and at the end of a file', () => {
  const location = join(temporaryFolder(), 'model')
  const size = 3_000_000
  const isFound = (from: number, to: number) => {
    writeFileSync(location, Buffer.alloc(size, 1).fill(0, from, to))
    return hasBlankBlock(location)
  }
  expect([isFound(0, 4096), isFound(500 * 4096, 501 * 4096), isFound(732 * 4096, size)]).toEqual([
    true,
    true,
    true,
  ])
  expect([isFound(0, 0), isFound(1, 4097)]).toEqual([false, false])
})
