/** Turns a folder into packages whose bytes depend on nothing but its content and the time of the commit. */
import { chmod, lutimes, readdir, rm, stat, writeFile } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import { tool } from './tool.ts'

/** Gives every file the usual mode and the same time, because both depend on the machine. */
export async function makeUniform(folder: string, at: Date): Promise<void> {
  for (const entry of await readdir(folder, { recursive: true, withFileTypes: true })) {
    const path = join(entry.parentPath, entry.name)
    const isExecutable = entry.isDirectory() || ((await stat(path)).mode & 0o100) !== 0
    if (!entry.isSymbolicLink()) await chmod(path, isExecutable ? 0o755 : 0o644)
    await lutimes(path, at, at)
  }
  await chmod(folder, 0o755)
  await lutimes(folder, at, at)
}

/** The archive has the folder under its last name. This works with GNU tar, and with the BSD tar of macOS. */
export async function writeArchive(path: string, folder: string): Promise<void> {
  const entries = await readdir(folder, { recursive: true })
  const list = `${folder}.list`
  await writeFile(list, ['', ...entries.sort()].map((entry) => `${join(basename(folder), entry)}\n`).join(''))
  const own = (await tool('tar', ['--version'])).startsWith('bsdtar')
    ? ['--uid=0', '--gid=0', '--no-xattrs', '--gzip', '--options=gzip:!timestamp']
    : ['--owner=0', '--group=0', '--use-compress-program=gzip --no-name']
  const content = ['-C', dirname(folder), '--no-recursion', '-T', list]
  // Otherwise macOS adds a file `._NAME` for each one with attributes.
  const env = { ...process.env, COPYFILE_DISABLE: '1' }
  await tool('tar', ['-c', '-f', path, '--numeric-owner', ...own, ...content], { env })
  await rm(list)
}

export async function writeDebianPackage(path: string, folder: string, at: Date): Promise<void> {
  // Higher levels would save a seventh of the download and take ten times as long.
  const options = ['--root-owner-group', '-Zxz', '-z1', '--build']
  const env = { ...process.env, SOURCE_DATE_EPOCH: String(at.getTime() / 1000), DPKG_DEB_THREADS_MAX: '1' }
  await tool('dpkg-deb', [...options, folder, path], { env })
}
