/** Recognizes the words before a command that run it in a Python environment, such as `conda run -n ml`. */

const LAUNCHERS = ['poetry', 'pipenv', 'pdm', 'conda', 'mamba', 'micromamba', 'uv']
/** Any other option may do more than choose the environment, so the launcher itself has to run. */
const WITH_VALUE = ['-n', '--name', '-p', '--prefix', '--package', '--extra', '--group']
const WITHOUT_VALUE =
  /^(--(name|prefix|package|extra|group)=.*|--|-q|--(no-capture-output|live-stream|quiet|frozen|locked|no-sync|all-extras|all-packages))$/

export function splitLauncher(argv: readonly string[]): string[] | undefined {
  if (!LAUNCHERS.includes(argv[0] ?? '') || argv[1] !== 'run') return undefined
  for (let at = 2; at < argv.length; at++) {
    const word = argv[at] ?? ''
    if (!word.startsWith('-')) return argv.slice(0, at)
    if (WITH_VALUE.includes(word)) at += 1
    else if (!WITHOUT_VALUE.test(word)) break
  }
  return undefined
}

/** The command as it runs in the activated environment. @param script what the word after the launcher stands for. */
export function dropLauncher(
  argv: readonly string[],
  launcher: readonly string[] = [],
  script?: string,
): readonly string[] {
  if (
    launcher.length === 0 ||
    argv.length <= launcher.length ||
    launcher.some((word, at) => argv[at] !== word)
  )
    return argv
  const rest = argv.slice(launcher.length)
  if (script !== undefined) return ['sh', '-c', `${script} "$@"`, ...rest]
  return rest[0]?.endsWith('.py') ? ['python', ...rest] : rest
}
