/** The current problems and their remedies. */

import type { VNode } from 'preact'
import { capitalizeFirst, formatErrorSentences, shortenGpuName } from '../../../cli/render/index.ts'
import type { ProblemBannerView } from '../../../node/control/index.ts'
import type { PageCallFailure } from './calls.ts'
import { buildDialogLink } from './live.ts'
import { TextWithCode } from './parts.tsx'

/** How many banners are shown before the rest are collapsed. More would push the machine list off the screen. */
const UNFOLDED_MAX = 3

export function ProblemBanners({ banners }: { banners: readonly ProblemBannerView[] }): VNode | null {
  if (banners.length === 0) return null
  const all = banners.map((banner, at) => <Banner key={at} {...banner} />)
  return (
    <section aria-label="What is wrong" class="wide">
      {all.slice(0, UNFOLDED_MAX)}
      {all.length > UNFOLDED_MAX && (
        <details>
          <summary>and {all.length - UNFOLDED_MAX} more</summary>
          {all.slice(UNFOLDED_MAX)}
        </details>
      )}
    </section>
  )
}

function Banner({ node, subject, fault, remedy }: ProblemBannerView): VNode {
  return (
    <div class="banner yellow">
      <p>
        {node !== undefined && <a href={buildDialogLink('machine', node)}>{node}</a>}
        {subject !== undefined && `${node === undefined ? '' : ', '}${shortenGpuName(subject)}`}
        {(node ?? subject) !== undefined && ': '}
        <TextWithCode text={fault} />
      </p>
      {remedy !== undefined && (
        <p class="dim">
          <TextWithCode text={`${capitalizeFirst(remedy)}.`} />
        </p>
      )}
    </div>
  )
}

export function CallFailureBanner({ failure }: { failure: PageCallFailure | undefined }): VNode | null {
  if (failure === undefined) return null
  return (
    <div class="banner red" role="alert">
      <p>
        <TextWithCode text={formatErrorSentences(failure)} />
      </p>
    </div>
  )
}
