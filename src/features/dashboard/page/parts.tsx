/** Small parts that the whole page uses. */
import type { ComponentChildren, VNode } from 'preact'
import { useLayoutEffect, useRef } from 'preact/hooks'
import type { Span } from '../../../cli/render/index.ts'

/** A sentence in which commands stand in backquotes. */
export function Sentence({ text }: { text: string }): VNode {
  return (
    <>{text.split(/`([^`]+)`/).map((part, at) => (at % 2 === 0 ? part : <code key={at}>{part}</code>))}</>
  )
}

/** Plain spans are names of tasks. They need no quotes in a tag. */
export function Tags({ spans }: { spans: readonly Span[] }): VNode {
  const tags = spans.map((span) =>
    typeof span === 'string' ? ['cyan', span.replace(/^"(.*)"$/, '$1')] : span,
  )
  return (
    <span class="tags">
      {tags.map(([colour, text], at) => (
        <span key={at} class={`tag ${colour}`}>
          {text}
        </span>
      ))}
    </span>
  )
}

/** Names and values. A missing value takes no line. */
export function Facts({ of }: { of: Readonly<Record<string, ComponentChildren>> }): VNode {
  const known = Object.entries(of).filter(([, value]) => value !== undefined && value !== '')
  return (
    <dl>
      {known.map(([name, value]) => (
        <div key={name}>
          <dt>{name}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  )
}

const MOMENT: Intl.DateTimeFormatOptions = { dateStyle: 'short', timeStyle: 'medium' }
let moments: Intl.DateTimeFormat | undefined

/** Times are in the zone of the browser. */
export function History({ of }: { of: readonly (readonly [atUnixMs: number, text: string])[] }): VNode {
  moments ??= new Intl.DateTimeFormat(undefined, MOMENT)
  const { format } = moments
  return (
    <ol class="history">
      {of.map(([atUnixMs, text], at) => (
        <li key={at}>
          <time>{format(atUnixMs)}</time> <span>{text}</span>
        </li>
      ))}
    </ol>
  )
}

interface DialogProps {
  readonly kind: string
  readonly label: string
  readonly onClose: () => void
  readonly children: ComponentChildren
}

/** The browser keeps the keyboard inside, closes it at Escape or a click beside it, and gives the focus back. */
export function Dialog({ kind, label, onClose, children }: DialogProps): VNode {
  const element = useRef<HTMLDialogElement>(null)
  useLayoutEffect(() => element.current?.showModal(), [])
  return (
    <dialog ref={element} class={kind} aria-label={label} closedby="any" onClose={onClose}>
      {children}
    </dialog>
  )
}

/** The first line of an opened machine or task. @param children its buttons. */
export function Heading({ title, children }: { title: string; children?: ComponentChildren }): VNode {
  return (
    <form method="dialog" class="heading">
      <h2>{title}</h2>
      {children}
      <button type="submit" autofocus>
        Close
      </button>
    </form>
  )
}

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
