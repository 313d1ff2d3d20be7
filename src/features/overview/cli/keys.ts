/** Decodes terminal input into key presses. */

/** A typed character, or the name of a special key such as `up` or `enter`. */
export type Key = string

const ESCAPE = '\u001b'

/** Escape sequences of xterm, in normal and application mode, and the numbered ones of the VT220. */
const SEQUENCES: Readonly<Record<string, Key>> = {
  A: 'up',
  B: 'down',
  C: 'right',
  D: 'left',
  H: 'home',
  F: 'end',
  '1~': 'home',
  '4~': 'end',
  '5~': 'page-up',
  '6~': 'page-down',
  '7~': 'home',
  '8~': 'end',
  '3~': 'backspace',
}

const CONTROLS: Readonly<Record<string, Key>> = {
  '\r': 'enter',
  '\n': 'enter',
  '\u007f': 'backspace',
  '\b': 'backspace',
  '\u0003': 'ctrl-c',
  '\u0004': 'ctrl-c',
  '\u000c': 'ctrl-l',
}

/** Matches a complete or partial sequence after the escape character. */
const SEQUENCE = /^(?:\[([\d;?<]*[@-~])?|O([@-~])?)/
const CUT_OFF = /^[[O][\d;?<]*$/

export class KeyReader {
  private readonly decoder = new TextDecoder()
  private rest = ''

  read(piece: Uint8Array): readonly Key[] {
    const keys: Key[] = []
    let text = this.rest + this.decoder.decode(piece, { stream: true })
    this.rest = ''
    while (text !== '') {
      const [character = ''] = text
      const after = text.slice(character.length)
      const [sequence = '', normal, application] = (character === ESCAPE && SEQUENCE.exec(after)) || []
      if (sequence !== '' && CUT_OFF.test(after)) {
        this.rest = text
        return keys
      }
      text = after.slice(sequence.length)
      const key = sequence === '' ? keyOf(character) : SEQUENCES[normal ?? application ?? '']
      if (key !== undefined) keys.push(key)
    }
    return keys
  }
}

/** Maps a character to a key. Returns `undefined` for control characters that have no binding. */
function keyOf(character: string): Key | undefined {
  if (character === ESCAPE) return 'escape'
  return CONTROLS[character] ?? (/\p{Cc}/u.test(character) ? undefined : character)
}
