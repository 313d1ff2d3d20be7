/** Runs programs as on a MacBook, as far as Linux can: see `as-mac.ts`. */
import { spawnSync } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

const HIDE = 'mount -t tmpfs none /proc && mount -t tmpfs none /sys && exec "$@"'
const WITHOUT_KERNEL_FILES = [
  ...['unshare', '--mount', ...(process.getuid?.() === 0 ? [] : ['--map-root-user'])],
  ...['sh', '-c', HIDE, 'sh'],
]

/** Some systems let only root make namespaces. */
export const canPlayMac = (): boolean =>
  spawnSync('unshare', [...WITHOUT_KERNEL_FILES.slice(1), 'true']).status === 0

/** 65,536 pages are 1 GiB. */
const OUTPUTS = {
  pmset:
    "Now drawing from 'AC Power'\n -InternalBattery-0 (id=4653155)\t100%; charged; 0:00 remaining present: true",
  vm_stat: [
    'Mach Virtual Memory Statistics: (page size of 16384 bytes)',
    'Pages free:                               65536.',
    'Pages active:                            327680.',
    'Pages inactive:                          262144.',
    'Pages speculative:                       131072.',
  ].join('\n'),
}

/** Writes the programs of macOS into `folder`. @returns the words that come before a command. */
export function macPrefix(folder: string): readonly string[] {
  const programs = join(folder, 'macos')
  mkdirSync(programs, { recursive: true })
  for (const [name, text] of Object.entries(OUTPUTS))
    writeFileSync(join(programs, name), `#!/bin/sh\ncat <<'END'\n${text}\nEND\n`, { mode: 0o755 })
  const preload = `NODE_OPTIONS=--import=${new URL('as-mac.ts', import.meta.url)}`
  return [...WITHOUT_KERNEL_FILES, 'env', preload, `PATH=${programs}:${process.env['PATH']}`]
}
