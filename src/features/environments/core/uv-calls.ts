/** Reads the calls of `uv run` and `uv sync` in a command or a shell script. */

interface UvCall {
  readonly isSync: boolean
  /** The folders that it changes to, in turn, and then its `--project`. */
  readonly folders: readonly string[]
  /** The options that choose among the packages of the lock file. */
  readonly choices: readonly string[]
  /** `--frozen` or `--locked`. */
  readonly flags: readonly string[]
  /** The first word after its options. */
  readonly program: string | undefined
  /** Whether the lock file decides its frameworks. */
  readonly usesLock: boolean
  /** It has an option or a variable by which it may install something else than these say. */
  readonly isVague: boolean
}

/** The options of `uv run` and `uv sync` in uv 0.14 that take a value. A test compares them with uv's own list. */
export const UV_OPTIONS_WITH_VALUE: ReadonlySet<string> = new Set(
  `-C -P -f -i -p -w --allow-insecure-host --cache-dir --color --config-file --config-setting --config-settings-package
  --default-index --directory --env-file --exclude-newer --exclude-newer-package --extra --extra-index-url --find-links
  --fork-strategy --group --index --index-strategy --index-url --keyring-provider --link-mode --max-recursion-depth
  --no-binary-package --no-build-isolation-package --no-build-package --no-editable-package --no-extra --no-group
  --no-install-package --no-sources-package --only-group --only-install-package --output-format --package --prerelease
  --prerelease-package --preview-features --project --python --python-platform --python-preference --refresh-package
  --reinstall-package --resolution --tls-ca-store --upgrade-group --upgrade-package --variants-target --with
  --with-editable --with-requirements`.split(/\s+/),
)
/** Prints what an exact sync would change: ` + NAME==VERSION` and ` - NAME==VERSION`. */
export const UV_SYNC_PLAN = ['sync', '--dry-run', '--frozen', '--offline', '--color=never']
const CHOICE =
  /^--(package|(no-)?extra|(no-|only-)?(group|dev)|all-(extras|groups|packages)|no-default-groups)$/
/** These change nothing about which packages uv installs. */
const HARMLESS =
  /^(-[qvm]|--(quiet|verbose|module|color|no-progress|(no-)?env-file|offline|link-mode|compile-bytecode))$/
const WITHOUT_LOCK = /^(-s|--(script|no-project|no-sync|with-requirements))$/
const FRAMEWORK = /(^|,)\s*(torch|jax|tensorflow)/
/** A variable of the shell or of make, or a placeholder of an array. */
const COMPUTED = /[$`{]/

/** Removes the first option from `words`. Of `-qp3.12`, that is `-q`. @returns its name, and a value in the same word. */
function takeOption(words: string[]): [string, string | undefined] {
  const word = words.shift() ?? ''
  const [, name = '', tail] = /^(-\w)=?(.+)$/s.exec(word) ?? /^([^=]*)(?:=(.*))?$/s.exec(word) ?? []
  if (tail !== undefined && /^-\w$/.test(name) && !UV_OPTIONS_WITH_VALUE.has(name)) words.unshift(`-${tail}`)
  return [name, tail]
}

/** @param words of one simple command. */
function readCall(words: readonly string[], entered: readonly string[]): UvCall | undefined {
  const start = words.findIndex((word) => /(^|\/)uv$/.test(word))
  const [folders, project, choices, flags] = [[...entered], [] as string[], [] as string[], [] as string[]]
  let [verb, usesLock, isVague] = ['', true, false]
  const rest = start < 0 ? [] : words.slice(start + 1)
  while (rest.length > 0 && (verb === '' || (rest[0]?.startsWith('-') && rest[0] !== '--'))) {
    const [name, given] = takeOption(rest)
    const value = UV_OPTIONS_WITH_VALUE.has(name) ? (given ?? rest.shift() ?? '') : undefined
    if (!name.startsWith('-')) verb = name
    else if (name === '--directory') folders.push(value ?? '')
    else if (name === '--project') project.push(value ?? '')
    else if (name === '--frozen' || name === '--locked') flags.push(name)
    else if (CHOICE.test(name)) choices.push(value === undefined ? name : `${name}=${value}`)
    else if (name === '-w' || name === '--with') usesLock &&= !FRAMEWORK.test(value ?? '')
    else if (WITHOUT_LOCK.test(name)) usesLock = false
    else if (!HARMLESS.test(name)) isVague = true
  }
  if (verb !== 'run' && verb !== 'sync') return undefined
  const isPlain = (word: string): boolean => !COMPUTED.test(word)
  return {
    isSync: verb === 'sync',
    folders: [...folders, ...project].filter(isPlain),
    choices: choices.filter(isPlain),
    flags,
    program: rest.find((word) => word !== '--'),
    usesLock,
    isVague: isVague || ![...project, ...choices].every(isPlain),
  }
}

/** @param scripts the code of the shell scripts that the command runs. */
export function listUvCalls(argv: readonly string[], scripts: readonly string[]): UvCall[] {
  const typed = readCall(argv, [])
  const texts = [...argv.filter((word) => /\s/.test(word)), ...scripts]
  const ofTexts = texts.flatMap((text) => {
    const entered: string[] = []
    return text
      .replaceAll('\\\n', ' ')
      .split(/[;&|\n]/)
      .flatMap((command) => {
        const words = command
          .replace(/["']/g, '')
          .split(/\s+/)
          .map((word) => word.replace(/^[@(]+|\)+$/g, ''))
          .filter(Boolean)
        if (words[0] === 'cd' && words[1] !== undefined) entered.push(words[1])
        return readCall(words, entered) ?? []
      })
  })
  return [...(typed ? [typed] : []), ...ofTexts]
}
