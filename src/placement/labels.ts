/** The wanted labels that a node lacks. As with node names, differences in case and whitespace are ignored. */
export function findMissingLabels(
  carried: readonly string[],
  wanted: readonly string[] = [],
): readonly string[] {
  const lacking = wanted.filter((label) => !carried.includes(label))
  if (lacking.length === 0) return lacking
  const spelt = new Set(carried.map(spelling))
  return lacking.filter((label) => !spelt.has(spelling(label)))
}

const spelling = (label: string): string => label.normalize('NFKC').replace(/\s+/g, ' ').toLowerCase()
