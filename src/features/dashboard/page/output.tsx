import type { VNode } from 'preact'
import { useLayoutEffect, useRef } from 'preact/hooks'

/** A reader who is this near to the end of the output wants to follow it. */
const AT_END_PIXELS = 24

/** Follows the end. The text stands still while a person has scrolled up or has selected a part of it. */
export function Output({ text }: { text: string }): VNode {
  const element = useRef<HTMLPreElement>(null)
  useLayoutEffect(() => {
    const pre = element.current
    if (pre === null || pre.textContent === text) return
    const selection = getSelection()
    const isSelected = selection?.isCollapsed === false && pre.contains(selection.anchorNode)
    if (isSelected || pre.scrollHeight - pre.scrollTop - pre.clientHeight > AT_END_PIXELS) return
    pre.textContent = text
    pre.scrollTop = pre.scrollHeight
  })
  // biome-ignore lint/a11y/noNoninteractiveTabindex: The keyboard must be able to scroll it.
  return <pre ref={element} tabIndex={0} />
}
