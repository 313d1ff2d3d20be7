/** What is installed in an environment at home. */

import { z } from 'zod'
import { formatFirstFew, LIMITS, replaceUrlSecrets } from '../../../base/index.ts'

/** These become lines of an installer's input, so none may pass for an option or a further line. */
const name = z.string().regex(/^[a-z0-9_][a-z0-9._-]*$/)
const version = z.string().regex(/^\w[\w.!+-]*$/)
const url = z.string().regex(/^(\w+\+)?(https?|ssh|git):\/\/\S+$/)

const packageSchema = z.object({
  name,
  version,
  /** Set if it came from no index. */
  url: url.optional(),
  /** Separated by dots: the hashes of its wheel's tags, of its files and of those that no build generates, and the platform tag unless the wheel is pure. Absent if its origin is certain. */
  digest: z.string().max(LIMITS.idBytesMax).optional(),
})
export type Package = z.output<typeof packageSchema>

const condaPackageSchema = z.object({
  name,
  version,
  build: version,
  /** Ends with `#` and the hash. Absent for a channel that is a folder. */
  url: url.optional(),
  /** `root`: no other package needs it. `python`: it has Python modules. Any other is a library, which differs between systems. */
  role: z.enum(['root', 'python']).optional(),
})
export type CondaPackage = z.output<typeof condaPackageSchema>

export const installedSchema = z.object({
  /** Such as `3.13`. */
  python: z.string().regex(/^3\.\d{1,3}t?$/),
  /** Such as `darwin-arm64`. */
  platform: z.string(),
  packages: z.array(packageSchema).max(LIMITS.environmentPackagesMax),
  conda: z.array(condaPackageSchema).max(LIMITS.environmentPackagesMax).optional(),
  /** The packages that overwrite files of each other, in the order of their installation. */
  overlapping: z.array(name).max(LIMITS.environmentPackagesMax).optional(),
  /** The Python files that were changed after their installation, by their path in `site-packages`. The content is in Latin-1. */
  edits: z
    .array(z.tuple([z.string().regex(/^(\w[^/\0]*\/)*[^/\0]+\.py$/), z.string()]))
    .max(LIMITS.uploadedPackageFilesMax)
    .optional(),
  /** The same for other files. */
  dataEdits: z
    .array(z.tuple([z.string().regex(/^(\w[^/\0]*\/)+[^/\0]+\.\w+$/), z.string()]))
    .max(LIMITS.uploadedPackageFilesMax)
    .optional(),
})
export type Installed = z.output<typeof installedSchema>

/** Stand for the task's copy and for its layer in the files of an editable install. */
export const PLACEHOLDERS = { folder: '@populi-folder@', layer: '@populi-layer@' } as const

/** The packages that came from a folder or file at home. */
export const localPackagesSchema = z.object({
  /** By their path in the layer, where `site` stands for `site-packages`. The content is in Latin-1. */
  files: z.array(z.tuple([z.string().regex(/^(site|bin|src)(\/(?!\.\.?(\/|$))[^/\0]+)+$/), z.string()])),
  /** The others are built from their path in the uploaded folder. The stamp changes when one is installed anew at home. */
  sources: z.array(z.object({ path: z.string(), stamp: z.string(), isEditable: z.boolean() })),
  /** Those that the task lacks, each with the cause. */
  absent: z.array(z.string()),
  /** Those of all of them. */
  names: z.array(z.string()).optional(),
})
export type LocalPackages = z.output<typeof localPackagesSchema>

export const isValidPackage = (one: Package): boolean => packageSchema.safeParse(one).success

/** The digest of a package without a `RECORD` file. */
export const UNLISTED = 'unlisted'

/** `python3 -m venv` and virtualenv install these from wheels of their own, which Debian and Fedora have patched. */
export const isSeed = (name: string): boolean => /^(pip|setuptools|wheel)$/.test(name)

/** A folder whose packages came with the system, from apt, dnf or Xcode. */
export const isOfSystem = (site: string): boolean =>
  /^\/(usr\/lib(64)?|nix\/store|Library\/Developer|Applications\/Xcode[^/]*)\//.test(site)

export function parseDigest(digest: string) {
  const [tags, files, sources, platformTag] = digest.split('.')
  return { tags, files, sources, platformTag }
}

/** The newest systems that uv is asked for. */
const NEWEST = { macos: '26.0', glibc: 40 }

/**
 * How uv is told to install the wheel with this platform tag. The newest system follows, because a wheel may have been renamed after its
 * build. @param home such as `darwin-arm64`.
 */
export function listPlatforms(home: string, tag = ''): { platform: string; macos?: string }[] {
  const processor = /(arm64|aarch64)$/.test(/64$/.test(tag) ? tag : home) ? 'aarch64' : 'x86_64'
  const forMac = (macos: string) => ({ platform: `${processor}-apple-darwin`, macos })
  const forLinux = (glibc: number) => ({ platform: `${processor}-manylinux_2_${glibc}` })
  const [, major, minor] = /^macosx_(\d+)_(\d+)_/.exec(tag) ?? []
  if (major !== undefined) return [`${major}.${minor}`, NEWEST.macos].map(forMac)
  if (tag.startsWith('musllinux')) return [{ platform: `${processor}-unknown-linux-musl` }]
  const newest = home.startsWith('darwin') ? forMac(NEWEST.macos) : forLinux(NEWEST.glibc)
  // Only pure wheels fit such an old system.
  if (tag === '') return [{ platform: 'x86_64-apple-darwin', macos: '10.4' }, newest]
  // uv knows no other versions of glibc below 2.31.
  const needed = Number(/^manylinux_2_(\d+)/.exec(tag)?.[1] ?? 0)
  return [forLinux([17, 28, 31].find((known) => known >= needed) ?? needed), newest]
}

/** PEP 503. */
export const normalizeName = (text: string): string => text.toLowerCase().replace(/[-_.]+/g, '-')

export const formatRequirement = ({ name, version, url }: Package): string =>
  url === undefined ? `${name}==${version}` : `${name} @ ${url}`

/** The version of Python and of each package, for a comparison. */
export const listVersions = ({ python, conda = [], packages }: Installed): Record<string, string> => ({
  ...Object.fromEntries(conda.map(({ name, version, build }) => [name, `${version} ${build}`])),
  python,
  ...Object.fromEntries(packages.map((one) => [one.name, describeVersion(one)])),
})

/** A URL is shown without its token, and without the variable that stands for it. */
const describeVersion = ({ version, url, digest }: Package): string =>
  url === undefined
    ? version
    : replaceUrlSecrets(url, () => '***').replace(/\$\{\w+\}/g, '***') + (digest ? ` (${digest})` : '')

/** How another Python differs, as in `, with numpy 1.26 instead of 2.1, and lacks torch`. @param found the first of a name counts. */
export function describeDifference(
  { python, conda = [], packages }: Installed,
  found: readonly Package[],
): string {
  const versions = new Map(found.toReversed().map(({ name, version }) => [name, version]))
  const wanted = [{ name: 'python', version: python }, ...conda.filter(({ role }) => role), ...packages]
  const other = wanted.flatMap(({ name, version }) =>
    (versions.get(name) ?? version) === version ? [] : `${name} ${versions.get(name)} instead of ${version}`,
  )
  const lacking = packages.flatMap(({ name }) => (versions.has(name) ? [] : name))
  return (
    (other.length > 0 ? `, with ${formatFirstFew(other)}` : '') +
    (lacking.length > 0 ? `, and lacks ${formatFirstFew(lacking)}` : '')
  )
}
