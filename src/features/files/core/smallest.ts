/** The smallest items that fit into a budget together. */
export function smallestWithin<Item extends { readonly size: number }>(
  items: readonly Item[],
  bytesMax: number,
): Set<Item> {
  if (items.reduce((sum, { size }) => sum + size, 0) <= bytesMax) return new Set(items)
  const chosen = new Set<Item>()
  let left = bytesMax
  for (const item of items.toSorted((one, other) => one.size - other.size)) {
    left -= item.size
    if (left < 0) break
    chosen.add(item)
  }
  return chosen
}
