/** The escape sequences that a terminal answers. In replayed output, the answers would be typed into whatever runs now. */
const QUERIES = new RegExp(
  [
    // Status and cursor position, device attributes, modes, the version, keyboard protocols and window sizes.
    '\x1b\\[(?:\\??\\d+n|[>=]?0?c|\\??\\d+\\$p|>0?q|\\?u|\\?\\d+m|(?:1[1345689]|2[01])(?:;\\d)?t)',
    // Colours and the clipboard.
    '\x1b\\][\\w;]*;\\?(?:\x07|\x1b\\\\)',
    // Capabilities and settings.
    '\x1bP[+$]q[^\x1b]*\x1b\\\\',
  ].join('|'),
  'g',
)

export const withoutTerminalQueries = (output: Uint8Array): Uint8Array =>
  Buffer.from(Buffer.from(output).toString('latin1').replace(QUERIES, ''), 'latin1')
