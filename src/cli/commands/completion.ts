import type { Command } from 'commander'
import { addCommand, type Cli } from '../command.ts'
import { choiceOptionParser } from '../options.ts'

/** The scripts get all candidates from `populi __complete`, so they stay valid after an update. They never evaluate a candidate as shell code. */
export const COMPLETION_SCRIPTS = {
  bash: `_populi() {
  local lines
  mapfile -t lines < <(command populi __complete -- "\${COMP_LINE:0:COMP_POINT}" 2>/dev/null)
  COMPREPLY=("\${lines[@]:1}")
  COMPREPLY=("\${COMPREPLY[@]%%$'\\t'*}")
  if [[ \${lines[0]-} == files ]]; then compopt -o default; fi
}
complete -F _populi populi
`,
  zsh: `#compdef populi
_populi() {
  local -a lines found
  lines=("\${(@f)$(command populi __complete -- "\${words[1,CURRENT-1]} $PREFIX" 2>/dev/null)}")
  compset -P 1 '--*='
  if [[ $lines[1] == files ]]; then _files; return; fi
  found=("\${(@)\${(@)lines[2,-1]//:/\\\\:}%$'\\t'}")
  found=("\${(@)found/$'\\t'/:}")
  _describe -V populi found
}
if [[ $funcstack[1] == _populi ]]; then _populi "$@"; else compdef _populi populi; fi
`,
  fish: `function __populi_has_words
  set -l lines (command populi __complete -- (commandline -cp | string collect) 2>/dev/null)
  set -l option (string match -r -- '^--[^=]*=' (commandline -ct))
  set -g __populi_words "$option"$lines[2..]
  test "$lines[1]" != files
end
complete -c populi -n __populi_has_words -f -k -a '$__populi_words'
`,
} as const

type Shell = keyof typeof COMPLETION_SCRIPTS

export function addCompletionCommand(cli: Cli, program: Command): void {
  const shellOf = choiceOptionParser('shell', Object.keys(COMPLETION_SCRIPTS) as Shell[])
  addCommand(cli, program, 'completion', {
    group: 'setup',
    summary: 'print the script with which your shell completes commands',
    description:
      'The Tab key then completes commands, options, machines, tasks and schedules. The packages install these scripts. If your shell does not find its script, add one of the examples to ~/.bashrc, to ~/.zshrc after compinit, or to ~/.config/fish/config.fish.',
    examples: [
      'source <(populi completion bash)',
      'source <(populi completion zsh)',
      'populi completion fish | source',
    ],
    hasOwnMesh: true,
    run: (_, [shell = '']) =>
      cli.answer({ script: COMPLETION_SCRIPTS[shellOf(shell)] }, ({ script }) => script),
  }).argument('<shell>', 'bash, zsh or fish', shellOf)
  program.command('__complete <line>', { hidden: true }).action(async (line: string) => {
    const { listCompletions } = await import('../help/candidates.ts')
    await cli.io.stdout.write(await listCompletions(cli, program, line))
  })
}
