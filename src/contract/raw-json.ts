/** A value that is written to JSON as exactly this text, for numbers that a `number` cannot represent. */
export const rawJson = (text: string): unknown => JSON.rawJSON(text)
