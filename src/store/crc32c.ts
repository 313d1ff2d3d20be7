/** CRC-32C (Castagnoli), which LevelDB uses for its blocks and log records. `node:zlib` has only the other CRC-32. */
const POLYNOMIAL = 0x82f63b78
const TABLE = Uint32Array.from({ length: 256 }, (_, byte) => {
  let value = byte
  for (let bit = 0; bit < 8; bit += 1) value = value & 1 ? (value >>> 1) ^ POLYNOMIAL : value >>> 1
  return value
})

function crc32c(bytes: Uint8Array): number {
  let value = -1
  // Use an indexed loop, which is three times as fast as an iterator. At startup the whole store passes through here.
  for (let at = 0; at < bytes.length; at += 1)
    value = (value >>> 8) ^ (TABLE[(value ^ (bytes[at] ?? 0)) & 0xff] ?? 0)
  return (value ^ -1) >>> 0
}

/**
 * The stored form of the CRC. LevelDB rotates and shifts it, because a CRC over data that contains CRCs would be weak.
 */
export function maskedCrc32c(bytes: Uint8Array): number {
  const crc = crc32c(bytes)
  return (((crc >>> 15) | (crc << 17)) + 0xa282_ead8) >>> 0
}
