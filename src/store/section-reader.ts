/** Reads a section of named records and compares it with the ledger. */
import type { RecordSource } from './engine.ts'
import { parseKeyName, SECTION_KEY_PREFIX, type Section } from './keyspace.ts'
import type { Fingerprint } from './ledger.ts'
import {
  type CheckedRecord,
  type CorruptionHandler,
  catchStoreDamage,
  corruptStoreError,
  decodeCheckedRecord,
} from './record.ts'

/** The name of each section's records in error messages. */
const NOUNS: Readonly<Record<Exclude<Section, 'entries'>, string>> = {
  hardState: 'hard state',
  base: 'base of the log',
  applied: 'applied index',
  state: 'state record',
  submitterJournal: 'submitter journal record',
  workerJournal: 'worker journal record',
  meta: 'meta record',
  rejoin: 'rejoin note',
}

export type NamedSection = keyof typeof NOUNS

/** Visits every valid record in ascending order of its name's bytes. Each damaged or missing record is reported. */
export async function readSection(
  source: RecordSource,
  section: NamedSection,
  expected: Fingerprint | undefined,
  visit: (name: string, record: CheckedRecord) => void,
  onDamage: CorruptionHandler,
): Promise<void> {
  const { path } = source
  const noun = NOUNS[section]
  let count = 0
  let digest = 0
  let damaged = 0
  const countDamage: CorruptionHandler = (damage) => {
    damaged += 1
    onDamage(damage)
  }
  await source.scan(SECTION_KEY_PREFIX[section], (key, value) => {
    count += 1
    catchStoreDamage(countDamage, () => {
      const name = parseKeyName(key)
      if (name === undefined) throw corruptStoreError(path, `the name of a ${noun} is not text`)
      const record = decodeCheckedRecord(path, name === '' ? noun : `${noun} ${name}`, key, value)
      visit(name, record)
      digest = (digest ^ mixBits(record.check)) >>> 0
    })
  })
  if (expected === undefined) return
  if (count !== expected.count)
    onDamage(corruptStoreError(path, `${count} ${noun}s were found, but ${expected.count} were written`))
  else if (damaged === 0 && digest !== expected.digest)
    onDamage(corruptStoreError(path, `one of the ${noun}s is not as it was written last`))
}

/** The finaliser of MurmurHash3 (Appleby): each input bit changes each output bit with a probability of one half. */
export function mixBits(value: number): number {
  let bits = value ^ (value >>> 16)
  bits = Math.imul(bits, 0x85ebca6b)
  bits ^= bits >>> 13
  bits = Math.imul(bits, 0xc2b2ae35)
  return (bits ^ (bits >>> 16)) >>> 0
}
