/** The command of all jobs, and the journal outside its folder in which it records what it has found and written. */
import { existsSync, readFileSync } from 'node:fs'

/**
 * No execution overwrites what another has written, and no two files are equal. A write that fails is not recorded, and does not end the
 * command, so only populi can make a task fail. `read -t` waits without starting a process.
 */
export const SCRIPT = `journal=$1 kind=$2 small_files=$3 large_bytes=$4 exit_code=$5
name=\${journal##*/} member=\${POPULI_ARRAY_INDEX:-1}
[ $kind != server ] || member=$(< $name/version)
own=$name/out/$member-$$
record() { echo "$$ $member $1" >> "$journal"; }
write() { printf "%-$2s" "$1 $$" > $1 && record "wrote $1 $2"; }

record start
for path in */out/*; do echo $path; done > "$journal.found-$$"
mkdir -p $name/out
for ((at = 0; at < small_files; at++)); do write $own.$at 100; done
write $own.large $large_bytes
[ "$(< $name/state-$member)" != submitted ] || write $name/state-$member 100
if [ $kind = scratch ]; then
  # Without a name, the file does not outlast a killed command.
  { rm $own.huge && cat /dev/zero; sleep 2; } > $own.huge
elif [ $kind = flood ]; then
  { printf %s "$own.huge $$" && tr '\\0' ' ' < /dev/zero; } > $own.huge
  [ -s $own.huge ] && record "wrote $own.huge $(stat -c %s $own.huge)"
fi
record ready
exec 3<> <(:)
until [ -e "$journal.end-$member" ]; do read -t 0.01 -u 3; done
write $own.last 100
record end
exit $exit_code
`

export interface WrittenFile {
  readonly path: string
  /** The file has this text, and then spaces. */
  readonly text: string
  readonly bytes: number
}

export interface Execution {
  readonly pid: number
  /** The array index, or the version of a server. */
  readonly member: number
  readonly files: readonly WrittenFile[]
  readonly isReady: boolean
  readonly hasEnded: boolean
}

const readLines = (path: string): string[] =>
  existsSync(path) ? readFileSync(path, 'utf8').split('\n').slice(0, -1) : []

/** @returns the executions in the order of their starts. */
export function readExecutions(journal: string): Execution[] {
  const lines = readLines(journal).map((line) => line.split(' '))
  return [...Map.groupBy(lines, ([pid]) => Number(pid))].map(([pid, own]) => {
    const having = (event: string) => own.filter((words) => words[2] === event)
    return {
      pid,
      member: Number(own[0]?.[1]),
      files: having('wrote').map(([, , , path = '', bytes]) => ({
        path,
        text: `${path} ${pid}`,
        bytes: Number(bytes),
      })),
      isReady: having('ready').length > 0,
      hasEnded: having('end').length > 0,
    }
  })
}

/** The new files among these that the execution did not find at its start. */
export function listUnseen(
  journal: string,
  { pid }: Execution,
  files: readonly WrittenFile[],
): WrittenFile[] {
  const found = new Set(readLines(`${journal}.found-${pid}`))
  return files.filter(({ path }) => path.includes('/out/') && !found.has(path))
}
