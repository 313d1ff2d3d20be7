/**
 * A seccomp filter that refuses the kernel's keyrings, as Docker and Flatpak do. The kernel grants keys by user id, which a guest shares
 * with the node, and no namespace hides them. The numbers are those of unistd.h, audit.h, filter.h and seccomp.h.
 */

const PROCESSORS: Readonly<Record<string, { readonly audit: number; readonly firstKeyCall: number }>> = {
  x64: { audit: 0xc000_003e, firstKeyCall: 248 },
  arm64: { audit: 0xc000_00b7, firstKeyCall: 217 },
}
/** `add_key`, `request_key` and `keyctl` have consecutive numbers. */
const KEY_CALLS = 3
const X32_CALLS = 0x4000_0000
const [LOAD, IF_EQUAL, IF_AT_LEAST, RETURN] = [0x20, 0x15, 0x35, 0x06]
const [NUMBER_AT, ARCHITECTURE_AT] = [0, 4]
const [ALLOW, ENOSYS] = [0x7fff_0000, 0x0005_0026]
const INSTRUCTION_BYTES = 8

/** Builds the seccomp program. It also blocks all 32-bit system calls, whose numbers differ. @returns `undefined` for an unknown CPU architecture. */
export function buildKeyringSeccompFilter(processor: string): Uint8Array | undefined {
  const { audit, firstKeyCall } = PROCESSORS[processor] ?? {}
  if (audit === undefined || firstKeyCall === undefined) return undefined
  // BPF instructions, as `[opcode, jump if true, jump if false, operand]`.
  const program = [
    [LOAD, 0, 0, ARCHITECTURE_AT],
    [IF_EQUAL, 0, 4, audit],
    [LOAD, 0, 0, NUMBER_AT],
    [IF_AT_LEAST, 2, 0, X32_CALLS],
    [IF_AT_LEAST, 2, 0, firstKeyCall + KEY_CALLS],
    [IF_AT_LEAST, 0, 1, firstKeyCall],
    [RETURN, 0, 0, ENOSYS],
    [RETURN, 0, 0, ALLOW],
  ] as const
  const bytes = new DataView(new ArrayBuffer(program.length * INSTRUCTION_BYTES))
  for (const [row, [operation, ifTrue, ifFalse, operand]] of program.entries()) {
    const at = row * INSTRUCTION_BYTES
    bytes.setUint16(at, operation, true)
    bytes.setUint8(at + 2, ifTrue)
    bytes.setUint8(at + 3, ifFalse)
    bytes.setUint32(at + 4, operand, true)
  }
  return new Uint8Array(bytes.buffer)
}
