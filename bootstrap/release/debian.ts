/** The Debian package: the program under /usr/lib/populi, and its command in /usr/bin. */
import { createHash } from 'node:crypto'
import { chmod, copyFile, mkdir, readdir, readFile, stat, symlink, writeFile } from 'node:fs/promises'
import { join, relative } from 'node:path'
import { gzipSync } from 'node:zlib'

const SCRIPTS = ['postinst', 'prerm']
const AUTHOR = 'Populi Mesh <populi-mesh@packages.invalid>'

export interface DebianPackage {
  readonly version: string
  readonly architecture: string
  /** The time of the commit. */
  readonly at: Date
}

/** Adds to `folder`, which has the program under `usr/lib/populi`, what else the package installs, and its control files. */
export async function addDebianFiles(folder: string, about: DebianPackage): Promise<void> {
  const doc = join(folder, 'usr/share/doc/populi')
  for (const path of [doc, join(folder, 'usr/bin'), join(folder, 'DEBIAN')])
    await mkdir(path, { recursive: true })
  await symlink('../lib/populi/bin/populi', join(folder, 'usr/bin/populi'))
  await writeFile(join(doc, 'copyright'), await copyright(join(folder, 'usr/lib/populi')))
  await writeFile(join(doc, 'changelog.gz'), gzipSync(changelog(about), { level: 9 }))
  const files = (await readdir(join(folder, 'usr'), { recursive: true, withFileTypes: true }))
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name))
    .sort()
  await writeFile(join(folder, 'DEBIAN/md5sums'), await checksums(folder, files))
  await writeFile(join(folder, 'DEBIAN/control'), control(about, await kibibytes(files)))
  for (const name of SCRIPTS) {
    await copyFile(join(import.meta.dirname, 'debian', name), join(folder, 'DEBIAN', name))
    await chmod(join(folder, 'DEBIAN', name), 0o755)
  }
}

/** Node.js needs the C library of Debian 10, and the C++ library that apt needs as well. */
const control = ({ version, architecture }: DebianPackage, sizeKib: number): string =>
  `Package: populi
Version: ${version}
Architecture: ${architecture}
Maintainer: ${AUTHOR}
Installed-Size: ${sizeKib}
Depends: libatomic1, libc6 (>= 2.28), libgcc-s1 | libgcc1, libstdc++6 (>= 5.2)
Recommends: bubblewrap
Section: net
Priority: optional
Description: mesh of your own machines that runs commands on any of them
 Each machine runs the same program, and there is no central server. A command
 that is given to one machine runs on the one that fits best, or on the one that
 is named, and its output streams back.
`

const changelog = ({ version, at }: DebianPackage): string =>
  `populi (${version}) unstable; urgency=medium

  * The changes are listed in CHANGELOG.md of the sources.

 -- ${AUTHOR}  ${at.toUTCString().replace('GMT', '+0000')}
`

async function copyright(tree: string): Promise<string> {
  const [node, modules] = await Promise.all(
    ['LICENSE-node', 'dist/LICENCES.txt'].map((path) => readFile(join(tree, path), 'utf8')),
  )
  return `Populi Mesh has the licence Apache-2.0, which is in /usr/share/common-licenses/Apache-2.0.

The package contains Node.js and JavaScript packages with licences of their own. They follow here.

== Node.js
${node}
${modules}`
}

async function checksums(folder: string, files: readonly string[]): Promise<string> {
  const lines = files.map(async (path) => {
    const hash = createHash('md5').update(await readFile(path))
    return `${hash.digest('hex')}  ${relative(folder, path)}\n`
  })
  return (await Promise.all(lines)).join('')
}

async function kibibytes(files: readonly string[]): Promise<number> {
  const sizes = await Promise.all(files.map(async (path) => Math.ceil((await stat(path)).size / 1024)))
  return sizes.reduce((sum, size) => sum + size, 0)
}
