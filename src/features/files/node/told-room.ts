/**
 * The room for files as a node tells it to the others: rounded down to two digits. Each change travels through the whole mesh, so a value near the last
 * one stays the last one.
 */
export function toldRoom(bytes: number, before: number | undefined): number {
  const step = 10 ** Math.max(0, Math.floor(Math.log10(Math.max(1, bytes))) - 1)
  const isNear = before !== undefined && bytes >= before - step / 4 && bytes < before + 1.25 * step
  return isNear ? before : Math.floor(bytes / step) * step
}
