/**
 * Loaded into the nodes of the drill and their files processes before everything else (`node --import
 * …/bootstrap/drill/hold.ts`), with a folder in `POPULI_DRILL_HOLDS`. When the task reaches a step that was requested
 * there, it is held until the drill releases it. Only this one call waits. The node itself continues to answer, to run
 * its timers and to lose connections, as with a slow disk or a slow peer.
 *
 * Both sides communicate through files, because those survive the end of either process: the drill creates
 * `<step>.armed`, the node renames it once to `<step>.reached` and waits for `<step>.released` from the drill. It also
 * goes on when the drill has deleted `<step>.reached`.
 */
import { existsSync, readFileSync, renameSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { FILES_HOOKS } from './files/files-hooks.ts'
import { holdFile } from './holds.ts'
import { HOOKS, type Hook } from './hooks.ts'

const POLL_MS = 5

type Method = (this: unknown, ...args: unknown[]) => unknown

/** TypeScript's `private` has no effect at run time, so these methods can be replaced. */
type Prototype = Record<string, Method>

function wrap(original: Method, step: string, hook: Hook, folder: string): Method {
  let matched = 0
  /** Later calls of the same method, which wait behind the held one to keep their order. */
  let held: Promise<unknown> | undefined
  const file = (state: Parameters<typeof holdFile>[1]): string => join(folder, holdFile(step, state))

  const reached = (args: readonly unknown[]): boolean => {
    if (!existsSync(file('armed'))) {
      matched = 0
      return false
    }
    if (!hook.matches(args)) return false
    matched += 1
    if (matched < (Number(readFileSync(file('armed'), 'utf8')) || hook.nth)) return false
    renameSync(file('armed'), file('reached'))
    return true
  }

  const isHeld = (): boolean => existsSync(file('reached')) && !existsSync(file('released'))

  const released = async (): Promise<void> => {
    while (isHeld()) await sleep(POLL_MS)
    held = undefined
  }

  /** The whole process waits, as it does in a long call to the file system. */
  const block = (): void => {
    const nothing = new Int32Array(new SharedArrayBuffer(4))
    while (isHeld()) Atomics.wait(nothing, 0, 0, POLL_MS)
  }

  return function (this: unknown, ...args: unknown[]): unknown {
    if (hook.inOrder && held !== undefined) {
      held = held.then(() => original.apply(this, args))
      return held
    }
    if (!reached(args)) return original.apply(this, args)
    if (hook.isBlocking === true) {
      block()
      return original.apply(this, args)
    }
    if (hook.when === 'before') {
      held = released()
      return held.then(() => original.apply(this, args))
    }
    // A refusal waits as well.
    const answer = Promise.resolve(original.apply(this, args))
    return Promise.allSettled([answer])
      .then(released)
      .then(() => answer)
  }
}

async function install(hooks: Readonly<Record<string, Hook>>, folder: string): Promise<void> {
  for (const [step, hook] of Object.entries(hooks)) {
    const module: Record<string, { prototype: Prototype }> = await import(
      new URL(`../../${hook.file}`, import.meta.url).href
    )
    const prototype = module[hook.class]?.prototype
    const original = prototype?.[hook.method]
    if (prototype !== undefined && original !== undefined)
      prototype[hook.method] = wrap(original, step, hook, folder)
  }
}

const folder = process.env['POPULI_DRILL_HOLDS']
// The guardian and the commands inherit this environment, so only `populi up` and its files process install the hooks.
if (folder !== undefined && process.argv.includes('up')) await install(HOOKS, folder)
if (folder !== undefined && process.argv[1]?.endsWith('files-main.ts') === true)
  await install(FILES_HOOKS, folder)
