/** Reads the curves of a CSV file. It leaves out what it could only guess, and says why. */

import { pipeline } from 'node:stream/promises'
import { setImmediate } from 'node:timers/promises'
import { CsvError, Parser } from 'csv-parse'
import { parse } from 'csv-parse/sync'
import { LIMITS, tryOrUndefined } from '../../base/index.ts'
import { formatValueForError } from '../../base/values/index.ts'
import { measuresQuality } from './metric-names.ts'
import { TrainingMetricParser } from './metric-reader.ts'
import type { MetricCurve } from './spec.ts'

const SEPARATORS = [',', ';', '\t']
const SYNTAX = {
  bom: true,
  trim: true,
  record_delimiter: ['\r\n', '\n', '\r'],
  relax_column_count: true,
  relax_quotes: true,
  skip_empty_lines: true,
}
const EMPTY = /^(?:|n\/?a|<na>|null|none)$/i
const NOT_FINITE = /^[-+]?(?:nan|inf|infinity)$/i
/** Python's `csv` writes a tensor as it is printed. */
const TENSOR = /^(?:tensor|np\.float\d\d)\(([^,()[]+)[,)]/
const BEGINS_AS_NUMBER = /^[-+]?[.,]?\d/
/** A title may stand above the header. */
const HEADER_LINES_MAX = 5

interface CsvCurves {
  readonly found: ReadonlyMap<string, MetricCurve>
  /** Why a metric, or the whole table, is left out. It continues a sentence that begins with the name of the file. */
  readonly flaw: string | undefined
}

class UnreadableTable extends Error {}

/** @param wanted a name in lower case that counts as a metric. */
export async function readCsvCurves(
  bytes: Uint8Array,
  wanted?: string,
  valuesMin?: number,
): Promise<CsvCurves> {
  const isMetric = (name: string): boolean => name === wanted || measuresQuality(name)
  const start = bytes.subarray(0, LIMITS.artifactPieceBytesMax)
  const listFirstCells = (delimiter: string, to: number): string[] =>
    tryOrUndefined(() => parse(start, { ...SYNTAX, delimiter, to, skip_records_with_error: true }).flat()) ??
    []
  const [delimiter = ','] = SEPARATORS.toSorted(
    (one, other) => listFirstCells(other, 1).length - listFirstCells(one, 1).length,
  )
  const table = new CsvTable(delimiter, wanted)
  try {
    const parser = new Parser({
      ...SYNTAX,
      delimiter,
      on_record: (cells, { lines }) => void table.add(cells, lines),
    })
    await pipeline(splitIntoPieces(bytes), parser.resume())
    // A program may be writing its last line, or was killed in it.
    if ([0x0a, 0x0d].includes(bytes.at(-1) ?? 0)) table.refuseShortRow()
    const { found, unread } = table.finish(valuesMin)
    return { found, flaw: [...unread].find(([name]) => isMetric(name))?.[1] }
  } catch (thrown) {
    if (!(thrown instanceof CsvError || thrown instanceof UnreadableTable)) throw thrown
    const flaw =
      thrown instanceof CsvError ? `has a quote that is not closed after line ${table.line}` : thrown.message
    // Predictions and data sets are tables too, and their errors do not concern a ranking.
    const hasMetrics = listFirstCells(delimiter, HEADER_LINES_MAX).some((name) =>
      isMetric(name.toLowerCase()),
    )
    return { found: new Map(), flaw: hasMetrics ? flaw : undefined }
  }
}

/** The largest table takes seconds to parse, in which the node must still renew its leases. */
async function* splitIntoPieces(bytes: Uint8Array): AsyncGenerator<Uint8Array> {
  for (let at = 0; at < bytes.length; at += LIMITS.artifactPieceBytesMax) {
    if (at > 0) await setImmediate()
    yield bytes.subarray(at, at + LIMITS.artifactPieceBytesMax)
  }
}

class CsvTable {
  line = 0
  private readonly allowsDecimalComma: boolean
  private readonly parser: TrainingMetricParser
  private header: readonly string[] | undefined
  /** The number of cells in the latest row, if it has too few. */
  private shortRow: number | undefined
  private hasDecimalPoint = false
  /** The columns that are left out, each with the reason. */
  private readonly unread = new Map<string, string>()
  /** The columns with commas in their numbers. Beside a decimal point, those may separate thousands. */
  private readonly withCommas = new Map<string, string>()

  constructor(delimiter: string, wanted: string | undefined) {
    this.allowsDecimalComma = delimiter === ';'
    this.parser = new TrainingMetricParser(wanted)
  }

  /** @throws UnreadableTable */
  add(cells: readonly string[], line: number): void {
    this.refuseShortRow()
    this.line = line
    const { header } = this
    const values = cells.map((cell) => parseCell(cell, this.allowsDecimalComma))
    // A program that appends to its table often writes the header again, and its columns may have changed.
    const isHeader =
      values.every((value) => typeof value !== 'number') &&
      cells.some((cell) => cell !== '' && header?.includes(cell.toLowerCase()))
    if (header === undefined || isHeader) this.addHeader(cells.map((cell) => cell.toLowerCase()))
    else if (cells.length < header.length) this.shortRow = cells.length
    else if (cells.slice(header.length).some((cell) => cell !== '')) this.refuseRow(cells.length)
    else {
      for (const [at, name] of header.entries()) this.checkCell(name, cells[at] ?? '', values[at])
      const row = header.map((name, at) => [name, values[at]] as const)
      // The index of pandas has no name, and a table without a header has numbers for names.
      this.parser.addRow(row.filter(([name]) => Number.isNaN(Number(name))))
    }
  }

  refuseShortRow(): void {
    if (this.shortRow !== undefined) this.refuseRow(this.shortRow)
  }

  finish(valuesMin: number | undefined) {
    const unread = new Map([...this.unread, ...(this.hasDecimalPoint ? this.withCommas : [])])
    // A cell such as `val` makes `val_loss` of the column `loss`.
    const findColumn = (name: string): string =>
      this.header?.includes(name) || unread.has(name) ? name : name.replace(/^[a-z]+_/, '')
    const curves = [...this.parser.curves(valuesMin)]
    return { found: new Map(curves.filter(([name]) => !unread.has(findColumn(name)))), unread }
  }

  private addHeader(names: readonly string[]): void {
    this.header = names
    for (const [name, { length }] of Map.groupBy(names, (one) => one))
      if (length > 1) this.unread.set(name, `has ${length} columns called ${formatValueForError(name)}`)
  }

  private checkCell(name: string, cell: string, value: unknown): void {
    const isNumber = typeof value === 'number'
    this.hasDecimalPoint ||= isNumber && cell.includes('.')
    if (!BEGINS_AS_NUMBER.test(cell) || (isNumber && !cell.includes(','))) return
    const columns = isNumber ? this.withCommas : this.unread
    if (!columns.has(name))
      columns.set(
        name,
        `has "${formatValueForError(cell)}" as ${formatValueForError(name)} in line ${this.line}; write a plain number such as 1234.5`,
      )
  }

  private refuseRow(cells: number): never {
    throw new UnreadableTable(
      `has ${cells} cells in line ${this.line}, and ${this.header?.length} in its header; write it with Python's csv.DictWriter or pandas`,
    )
  }
}

function parseCell(cell: string, allowsDecimalComma: boolean): number | string | null {
  if (EMPTY.test(cell)) return null
  const text = TENSOR.exec(cell)?.[1] ?? (allowsDecimalComma ? cell.replace(',', '.') : cell)
  const value = Number(text)
  return Number.isNaN(value) && !NOT_FINITE.test(text) ? cell : value
}
