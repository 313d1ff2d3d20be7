import { expect, test } from 'vitest'
import { mountOptions, type SandboxMounts } from '../../../src/features/guests/core/mounts.ts'
import { buildKeyringSeccompFilter } from '../../../src/features/guests/core/system-calls.ts'
import { unwrapVariables, wrapVariables } from '../../../src/features/guests/core/variables.ts'
import { renumberCudaDevices } from '../../../src/node/index.ts'

const same = (path: string) => ({ path, real: path })
const mounts = (view: Partial<SandboxMounts>): string =>
  mountOptions({ readOnly: [], hidden: [], writable: [], devices: [], procfs: '/proc', ...view }).join(' ')

test("a data directory in a system folder is covered, and the task's folder in it is mounted afterwards", () => {
  const view = { readOnly: [same('/opt')], hidden: [{ real: '/opt/populi', isFolder: true }] }
  expect(mounts({ ...view, writable: [same('/opt/populi/copy')] })).toMatch(
    /--ro-bind \/opt \/opt .*--tmpfs \/opt\/populi .*--bind \/opt\/populi\/copy /,
  )
})

test('a secret is covered under every path that leads to it, and nowhere else', () => {
  const readOnly = [{ path: '/data', real: '/mnt/disk' }, same('/mnt/disk/node'), same('/mnt/disk/no')]
  const hidden = [
    { real: '/mnt/disk/node', isFolder: true },
    { real: '/mnt/disk/token', isFolder: false },
    { real: '/mnt/disk2/home', isFolder: true },
  ]
  const options = mounts({ readOnly, hidden })
  expect(options).toContain('--tmpfs /data/node')
  expect(options).toContain('--ro-bind /dev/null /data/token')
  expect(options).toMatch(/--ro-bind \/mnt\/disk\/node \/mnt\/disk\/node .*--tmpfs \/mnt\/disk\/node/)
  expect(options).not.toContain('home')
})

test("a guest's variables have harmless names outside, and cannot replace the guardian's marks", () => {
  const outer = wrapVariables({ LD_PRELOAD: './x.so', KEY: 'a=b\n', EMPTY: '', POPULI_EXECUTION_ID: 'false' })
  expect(Object.keys(outer).join()).toMatch(/^(POPULI_GUEST_\d+,?)+$/)
  expect(unwrapVariables({ ...outer, POPULI_EXECUTION_ID: '7-1' })).toEqual({
    options: ['--setenv', 'LD_PRELOAD', './x.so', '--setenv', 'KEY', 'a=b\n', '--setenv', 'EMPTY', ''],
    outside: ['POPULI_EXECUTION_ID=7-1'],
  })
})

test.each([
  ['3,1', '1,0'],
  ['GPU-1f', 'GPU-1f'],
  ['', ''],
])('the GPUs %j are %j in a sandbox that has only these', (given, inside) => {
  expect(renumberCudaDevices({ CUDA_VISIBLE_DEVICES: given }, [])['CUDA_VISIBLE_DEVICES']).toBe(inside)
})

/** Runs the four kinds of instructions that the filter has. */
function isAllowed(processor: string, architecture: number, call: number): boolean {
  const program = Buffer.from(buildKeyringSeccompFilter(processor) ?? [])
  for (let at = 0, value = 0; ; at += 8) {
    const [operation, operand] = [program.readUInt16LE(at), program.readUInt32LE(at + 4)]
    if (operation === 0x06) return operand === 0x7fff_0000
    if (operation === 0x20) value = operand === 0 ? call : architecture
    else
      at += 8 * program.readUInt8(at + ((operation === 0x15 ? value === operand : value >= operand) ? 2 : 3))
  }
}

test.each([
  ['x64', 0xc000_003e, [248, 249, 250]],
  ['arm64', 0xc000_00b7, [217, 218, 219]],
])('on %s the filter refuses the calls for keys and those of 32-bit programs', (processor, own, keyCalls) => {
  const calls = Array.from({ length: 500 }, (_, call) => call)
  expect(calls.filter((call) => !isAllowed(processor, own, call))).toEqual(keyCalls)
  expect(isAllowed(processor, 0x4000_0003, 288)).toBe(false)
  expect(isAllowed(processor, own, 0x4000_0000 + 250)).toBe(false)
})
