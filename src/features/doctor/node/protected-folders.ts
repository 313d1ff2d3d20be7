/** Finds the folders to which macOS denies this node access. The node itself must check, because a terminal has its own permissions. */
import { opendir } from 'node:fs/promises'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { LIMITS } from '../../../base/index.ts'
import type { MachineDiagnostics } from '../spec.ts'

const PROTECTED: Readonly<Record<string, string>> = {
  Desktop: 'Desktop',
  Documents: 'Documents',
  Downloads: 'Downloads',
  'iCloud Drive': 'Library/Mobile Documents',
}

/** The probe in progress. Only one runs at a time, because it can block a thread while macOS shows a permission dialog. */
let running: Promise<MachineDiagnostics['deniedFolders']> | undefined

export function findDeniedFolders(
  open: typeof opendir = opendir,
): Promise<MachineDiagnostics['deniedFolders']> {
  running ??= probe(open).finally(() => {
    running = undefined
  })
  return Promise.race([running, setTimeout(LIMITS.macosProgramMsMax, undefined, { ref: false })])
}

async function probe(open: typeof opendir): Promise<MachineDiagnostics['deniedFolders']> {
  const names: string[] = []
  for (const [name, path] of Object.entries(PROTECTED))
    await open(join(homedir(), path)).then(
      (folder) => folder.close(),
      ({ code }: NodeJS.ErrnoException) => code === 'EPERM' && names.push(name),
    )
  return names.length === 0 ? undefined : { names, program: process.execPath }
}
