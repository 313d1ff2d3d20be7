/** The notices about what a command has changed beyond its results: in a data set, or elsewhere on its worker. */

import { quoteForShell } from './command-line.ts'
import { formatFirstFew, type Notice, notice } from './notices.ts'

/** Ultralytics writes its `labels.cache` anew in each copy, because the file names the paths of its images. */
export const isDataCacheName = (path: string): boolean => path.endsWith('.cache')

const ADVICE = '`--with` uploads a folder that the command may change'

/** @param stays as the worker reports them. @returns one notice for each cause. */
export function listLeftFileNotices(
  stays: readonly { readonly path: string; readonly because: string }[],
  node: string,
  task: string,
  inside = '',
): (Notice & { readonly because: string })[] {
  const stay = (change: string) => (paths: string[]) => {
    const [first = ''] = paths
    const fromStart = first.startsWith(`${inside}/`)
      ? first.slice(inside.length + 1)
      : inside.replace(/[^/]+\/?/g, '../') + first
    const command = `populi cp ${quoteForShell([`${task}:${fromStart}`])} .`
    const advice = `\`${command}\` fetches ${paths.length === 1 ? 'it' : 'the first'} until that copy is evicted`
    return notice('dataset.files_left', { node, change, paths, advice })
  }
  const builders = {
    elsewhere: (paths: string[]) =>
      paths.flatMap((path) =>
        notice('files.not_downloaded', {
          path,
          node,
          cause: `it has changed during the command, and lies outside of the folder; \`populi cp ${quoteForShell([`${node}:${path}`])} .\` fetches it`,
        }),
      ),
    placeholder: (paths: string[]) => notice('inputs.placeholder', { node, paths }),
    locale: (locales: string[]) => notice('inputs.no_locale', { node, locales }),
    reused: (paths: string[]) =>
      notice('inputs.worker_path', { node, paths, detail: 'from an earlier task, even if you delete yours' }),
    dataset_added: stay('added to a data set from outside of this folder'),
    dataset_changed: stay('changed in a data set'),
    dataset_deleted: (paths: string[]) =>
      notice('files.not_deleted', {
        what: `the command deleted ${formatFirstFew(paths)}`,
        cause: `a data set keeps its files, also for the next task, and ${ADVICE}`,
      }),
  }
  return Object.entries(builders).flatMap(([because, build]) => {
    const paths = stays.flatMap((one) => (one.because === because ? one.path : []))
    return paths.length === 0 ? [] : build(paths).map((one) => ({ ...one, because }))
  })
}
