import { ReleaseFailure } from './tool.ts'

/** dash drops the functions that bash has exported, so they pass it in one variable. Linux limits that to 128 KiB. */
export const KEEP_FUNCTIONS = `case "$BASH_VERSION $* " in " "*"run "* | " "*"submit "* | " "*"retry "*)
  export POPULI_FUNCTIONS="$(sed -zn 's/^BASH_FUNC_/\\x1e&/p' /proc/$$/environ 2>/dev/null)"
  [ "\${#POPULI_FUNCTIONS}" -lt 120000 ] || unset POPULI_FUNCTIONS
esac`

/**
 * Writes `bin/populi`, which starts the Node.js beside it. The first line of the program already says with which flags and variables.
 */
export function launcher(program: string): string {
  const [, variables, flags] = /^#!\/usr\/bin\/env -S ((?:\w+=\w+ )*)node (.*)\n/.exec(program) ?? []
  if (variables === undefined)
    throw new ReleaseFailure('dist/cli/main.js does not begin with a line that starts Node.js')
  return `#!/bin/sh
self=$(readlink -f -- "$0")
folder=\${self%/bin/populi}
export ${variables.trim()}
${KEEP_FUNCTIONS}
# As sh, bash adds this option to an exported SHELLOPTS.
[ -z "$BASH_VERSION" ] || set +o posix
exec "$folder/bin/node" ${flags} "$folder/dist/cli/main.js" "$@"
`
}
