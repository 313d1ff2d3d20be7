import { formatFirstFew } from '../../base/index.ts'
import { printable } from '../../base/values/index.ts'
import type { RunDifference } from './spec.ts'

const WITHOUT_TEXT = {
  result: 'results of tasks',
  binary: 'not text',
  large: 'too large to show',
  secret: 'may hold secrets',
  gone: 'no longer stored',
} as const
const NAMED_MAX = 20

/** A unified diff that `patch -p1` reads. Everything else stands before it, in lines that begin with `#`. */
export function formatRunDifference({ options, files, moreFiles, unknown }: RunDifference): string {
  const groups = Map.groupBy(files, ({ because, change }) => because && `${change}, ${WITHOUT_TEXT[because]}`)
  const remarks = [
    ...options.map(({ name, one = 'none', other = 'none' }) => `${name}: ${one} -> ${other}`),
    ...[...groups].flatMap(([what, all]) => {
      const paths = all.map(({ path }) => path)
      return what ? `${what}: ${paths.length > NAMED_MAX ? formatFirstFew(paths) : paths.join(', ')}` : []
    }),
    ...(moreFiles > 0 ? [`${moreFiles} more files differ`] : []),
    ...(unknown === undefined ? [] : [unknown]),
  ]
  const text = [...remarks.map((line) => `# ${printable(line)}\n`), ...files.map(({ patch = '' }) => patch)]
  return text.join('') || '# no difference\n'
}
