declare global {
  interface JSON {
    /** Node.js has this ES2026 function, but TypeScript does not declare it. */
    rawJSON(text: string): unknown
  }
}

/** A value that is written to JSON as exactly this text, for numbers that a `number` cannot represent. */
export const rawJson = (text: string): unknown => JSON.rawJSON(text)
