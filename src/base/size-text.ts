/** Decimal units, as disk vendors and file managers use them. */
export const SIZE_UNITS = ['kB', 'MB', 'GB', 'TB'] as const

/** Formats a byte count in decimal units, such as `412 MB` or `3.1 GB`. */
export function formatSize(bytes: number): string {
  if (bytes < 1000) return bytes === 1 ? '1 byte' : `${bytes} bytes`
  const power = Math.min(SIZE_UNITS.length, Math.floor(Math.log10(bytes) / 3))
  const value = bytes / 1000 ** power
  return `${value < 10 ? value.toFixed(1) : Math.round(value)} ${SIZE_UNITS[power - 1]}`
}

/** Such as `512 MiB` or `7.5 GiB`. */
export const formatMemory = (mib: number): string =>
  mib < 1024 ? `${mib} MiB` : `${Number((mib / 1024).toFixed(1))} GiB`
