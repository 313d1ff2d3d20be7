/** Downloads one tool and unpacks it: `download-main NAME FOLDER`. It is a process of its own, because unpacking takes seconds. */

import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { mkdirSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { getCACertificates } from 'node:tls'
import { unzipSync } from 'fflate'
import Bunzip from 'seek-bzip'
import { findDownload } from '../core/downloads.ts'

const [name = '', folder = ''] = process.argv.slice(2)

function fail(cause: string): void {
  process.stderr.write(`error: ${name} could not be downloaded: ${cause}\n`)
  process.exitCode = 1
}

async function download(): Promise<void> {
  const { url, sha256 } = findDownload(name, process.arch) ?? {}
  if (url === undefined) return fail(`there is none for ${process.arch}`)
  const response = await fetch(url)
  if (!response.ok) return fail(`${new URL(url).host} has answered with status ${response.status}`)
  const bytes = Buffer.from(await response.arrayBuffer())
  if (createHash('sha256').update(bytes).digest('hex') !== sha256)
    return fail(`${url} has another hash than expected`)
  mkdirSync(join(folder, 'bin'))
  if (url.endsWith('.whl'))
    for (const [path, content] of Object.entries(
      unzipSync(bytes, { filter: (file) => file.name.includes('/scripts/') }),
    ))
      writeFileSync(join(folder, 'bin', basename(path)), content, { mode: 0o755 })
  // A plain Debian has no bzip2.
  else
    execFileSync('tar', ['-x', '--no-same-owner', '-C', folder, `bin/${name}`], {
      input: Bunzip.decode(bytes),
      stdio: 'pipe',
    })
  // Nor has it certificates.
  writeFileSync(join(folder, 'certificates.pem'), getCACertificates().join('\n'))
}

await download().catch((error: Error) => fail(((error.cause ?? error) as Error).message))
