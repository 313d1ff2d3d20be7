/** The built files of the page. They are few and small, so all are kept in memory, and no request leads to the disk. */
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { CodedError } from '../../../base/index.ts'

export interface Content {
  readonly type: string
  readonly bytes: Buffer
}

const FILES = [
  ['/', 'index.html', 'text/html'],
  ['/page.js', 'page.js', 'text/javascript'],
  ['/page.css', 'page.css', 'text/css'],
] as const

/** @returns the files by their path in a request. @throws CodedError `page.not_built` */
export async function readPageFiles(folder: string): Promise<ReadonlyMap<string, Content>> {
  try {
    const read = FILES.map(async ([path, name, type]): Promise<[string, Content]> => {
      return [path, { type, bytes: await readFile(join(folder, name)) }]
    })
    return new Map(await Promise.all(read))
  } catch (cause) {
    throw new CodedError('page.not_built', { path: folder }, { cause })
  }
}
