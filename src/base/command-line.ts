/** Quotes arguments so that they can be pasted into a shell. */
export function quoteForShell(argv: readonly string[]): string {
  return argv
    .map((word) => (/^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`))
    .join(' ')
}

/** A shell drops variables with names such as `my.opt`. Their values pass it under other names, and its `script` has `env` set them for `"$@"`. */
export function carryVariables(
  env: Readonly<Record<string, string>>,
  prefix: string,
): { aliases: Record<string, string>; script: string } {
  const dropped = Object.entries(env).filter(([name]) => !/^[A-Za-z_]\w*$/.test(name))
  const aliases = Object.fromEntries(dropped.map(([, value], at) => [`${prefix}${at}`, value]))
  const words = dropped.map(([name], at) => `${quoteForShell([name])}="$${prefix}${at}"`)
  const script = `set -- env -- ${words.join(' ')} "$@"; unset ${Object.keys(aliases).join(' ')}\n`
  return { aliases, script: dropped.length === 0 ? '' : script }
}
