/** Applies a mutation to the modules that are loaded from now on. */
import { readFileSync } from 'node:fs'
import { registerHooks } from 'node:module'
import { isMainThread } from 'node:worker_threads'
import { type Mutation, mutate } from './mutation.ts'

const ROOT = new URL('../../', import.meta.url)

export function installMutation(mutation: Pick<Mutation, 'name' | 'edits'>): void {
  const urlOf = (file: string): string => new URL(file, ROOT).href
  const waiting = new Set(mutation.edits.map(({ file }) => urlOf(file)))
  // Also applied here, so that a stale mutation is reported before anything runs.
  for (const file of new Set(mutation.edits.map((edit) => edit.file)))
    mutate(mutation, file, readFileSync(new URL(file, ROOT), 'utf8'))
  registerHooks({
    load(url, context, nextLoad) {
      const module = nextLoad(url, context)
      const file = mutation.edits.find((edit) => urlOf(edit.file) === url)?.file
      if (file === undefined) return module
      waiting.delete(url)
      return { ...module, source: mutate(mutation, file, String(module.source)) }
    },
  })
  process.on('exit', (code) => {
    if (waiting.size === 0 || code !== 0 || !isMainThread) return
    console.error(`mutation ${mutation.name}: not loaded: ${[...waiting].join(', ')}`)
    process.exitCode = 70
  })
}
