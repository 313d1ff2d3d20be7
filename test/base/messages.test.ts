/** Rules that keep the messages of the registries readable and interchangeable. */
import { expect, test } from 'vitest'
import { EVENT_TYPES, listRegisteredErrors, REASONS } from '../../src/base/index.ts'

const reasons = Object.entries(REASONS)

test.each(reasons)('the reason %s is a clause with a subject of its own', (_, { sentence }) => {
  expect(sentence).toMatch(/^(?:(?:the|an?|no|this) [a-zA-Z]|remote execution |lease gating )/)
  expect(sentence).toMatch(
    / (?:is|are|was|has|have|runs?|does|did|could|may|gets?|uses|refused|stopped|reported|belongs|expired|ran) /,
  )
})

test.each(Object.entries(EVENT_TYPES))(
  'the event %s is a phrase that follows the name of a node',
  (_, phrase) => {
    expect(phrase).toMatch(
      /^(?:is|are|was|has|had|does|did|can|cannot|could|must|may|holds|leads|runs|gives|held|offered|counted|deleted|lost) /,
    )
  },
)

/** Sentences that begin with these words hide their subject, and readers have to start again. */
const HIDDEN_SUBJECT = /(?:^|[.;:] )(?:of|whose|whoever|who|what|whom) /i

test.each([
  ...reasons.flatMap(([code, { sentence, hint }]) => [[code, sentence] as const, [code, hint] as const]),
  ...listRegisteredErrors().flatMap(([code, { sentence, hint }]) => [
    [code, sentence] as const,
    [code, hint] as const,
  ]),
  ...Object.entries(EVENT_TYPES),
])('%s names its subject: %s', (_, text) => {
  expect(text).not.toMatch(HIDDEN_SUBJECT)
  expect(text).not.toMatch(/^[A-Z][a-z]|\.$/)
})
