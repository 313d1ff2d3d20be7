/** The wheel of the Python package. It is a zip file with three lists (PEP 427), so building it needs no Python. */
import { createHash } from 'node:crypto'
import { readdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { crc32 } from 'node:zlib'

const ROOT = join(import.meta.dirname, '../..')
const SOURCES = join(ROOT, 'bootstrap/python/populi')

type Entry = readonly [name: string, content: Buffer]

/** @returns the path of the wheel. */
export async function writeWheel(folder: string): Promise<string> {
  const { version, license } = JSON.parse(await readFile(join(ROOT, 'package.json'), 'utf8')) as {
    version: string
    license: string
  }
  const info = `populi-${version}.dist-info`
  const metadata = [
    'Metadata-Version: 2.1',
    'Name: populi',
    `Version: ${version}`,
    'Summary: Runs Python functions and commands on the machines of a Populi Mesh.',
    `License: ${license}`,
    'Requires-Python: >=3.10',
    'Requires-Dist: cloudpickle>=3.0',
  ]
  const wheel = ['Wheel-Version: 1.0', 'Generator: populi', 'Root-Is-Purelib: true', 'Tag: py3-none-any']
  const names = (await readdir(SOURCES)).filter((name) => /\.(py|typed)$/.test(name)).sort()
  const source = async (name: string): Promise<Entry> => [
    `populi/${name}`,
    await readFile(join(SOURCES, name)),
  ]
  const entries: Entry[] = [
    ...(await Promise.all(names.map(source))),
    [`${info}/LICENSE`, await readFile(join(ROOT, 'LICENSE'))],
    [`${info}/METADATA`, lines(metadata)],
    [`${info}/WHEEL`, lines(wheel)],
  ]
  const record = entries.map(
    ([name, content]) =>
      `${name},sha256=${createHash('sha256').update(content).digest('base64url')},${content.length}`,
  )
  const path = join(folder, `populi-${version}-py3-none-any.whl`)
  await writeFile(path, zip([...entries, [`${info}/RECORD`, lines([...record, `${info}/RECORD,,`])]]))
  return path
}

const lines = (all: readonly string[]): Buffer => Buffer.from(`${all.join('\n')}\n`)

/** Little-endian numbers of two bytes. */
const shorts = (...values: number[]): Buffer =>
  Buffer.from(values.flatMap((value) => [value & 0xff, (value >>> 8) & 0xff]))
const longs = (...values: number[]): Buffer => shorts(...values.flatMap((value) => [value, value >>> 16]))

/** Without compression and with a fixed date, so that the bytes depend only on the contents. */
function zip(entries: readonly Entry[]): Buffer {
  const [version, onUnix, firstOfJanuary1980, readableFile] = [20, 0x0300, 0x21, 0o100644 << 16]
  const files: Buffer[] = []
  const directory: Buffer[] = []
  let offset = 0
  for (const [text, content] of entries) {
    const name = Buffer.from(text)
    const common = [
      shorts(version, 0, 0, 0, firstOfJanuary1980),
      longs(crc32(content), content.length, content.length),
      shorts(name.length, 0),
    ]
    const file = Buffer.concat([longs(0x04034b50), ...common, name, content])
    directory.push(longs(0x02014b50), shorts(onUnix | version), ...common)
    directory.push(shorts(0, 0, 0), longs(readableFile, offset), name)
    files.push(file)
    offset += file.length
  }
  const listed = Buffer.concat(directory)
  const counts = shorts(0, 0, entries.length, entries.length)
  return Buffer.concat([...files, listed, longs(0x06054b50), counts, longs(listed.length, offset), shorts(0)])
}
