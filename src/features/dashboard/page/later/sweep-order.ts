/** Sorts the table of a sweep by one column. */

export type Cell = string | number | undefined

const texts = new Intl.Collator('en', { numeric: true })
const toNumber = (cell: Cell): number => (cell === '' ? Number.NaN : Number(cell))

function compareCells(one: Cell, other: Cell): number {
  const [a, b] = [toNumber(one), toNumber(other)]
  if (Number.isNaN(a) !== Number.isNaN(b)) return Number.isNaN(a) ? 1 : -1
  return Number.isNaN(a) ? texts.compare(`${one}`, `${other}`) : a - b
}

/** Numbers such as `1e-3` come before text. Empty cells are last in both directions, and equal cells keep their order. */
export function sortByCell<Row>(
  rows: readonly Row[],
  cellOf: (row: Row) => Cell,
  isDescending: boolean,
): Row[] {
  const sign = isDescending ? -1 : 1
  return [
    ...rows
      .filter((row) => cellOf(row) !== undefined)
      .sort((one, other) => sign * compareCells(cellOf(one), cellOf(other))),
    ...rows.filter((row) => cellOf(row) === undefined),
  ]
}
