import { capital, listed, printable } from '../../../cli/render/index.ts'
import type { DependsView, Need } from '../spec.ts'

export function dependsText({ node, needs, more, unasked }: DependsView): string {
  const linesOf = (when: Need['when']): readonly string[] =>
    needs
      .filter((need) => need.when === when)
      .flatMap(({ message, hint }) => [`  - ${capital(message)}.`, `    ${capital(hint)}.`])
  const [off, removed] = [linesOf('off'), linesOf('removed')]
  const lines = [
    off.length > 0 ? `If ${node} is off:` : `Nothing needs ${node} to be on.`,
    ...off,
    ...(removed.length > 0 ? [`If ${node} never comes back:`, ...removed] : []),
    ...(more > 0 ? [`The list leaves out ${more} more.`] : []),
    ...(unasked.length > 0
      ? [`${listed(unasked)} could not be asked, so tasks and results may be missing here.`]
      : []),
  ]
  return lines.map((line) => `${printable(line)}\n`).join('')
}
