import { Refused, type ValueKind, wordKind } from './value.ts'

const ON = ['on', 'true', 'yes', '1']
const OFF = ['off', 'false', 'no', '0']

export const onOffKind: ValueKind<boolean> = wordKind(
  'on or off, true or false, yes or no, 1 or 0',
  (text) => {
    const word = text.toLowerCase()
    return ON.includes(word) || (OFF.includes(word) ? false : new Refused())
  },
)
