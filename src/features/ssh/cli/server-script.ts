/** The shell script that a connection runs on its host. */

import { LOGIN_SHELL_SCRIPT, quoteForShell } from '../../../base/index.ts'

export const EXIT_NO_SERVER = 90
export const EXIT_OTHER_ACCOUNT = 91

/** The running task that is the host. */
interface TaskHost {
  /** Only letters, digits and `_.-`. */
  readonly name: string
  readonly execution: string
  readonly startsAtHome: boolean
}

/** tmux and screen start new shells in a server that is already running, which would have the GPUs of another host. */
const separateSockets = ({ execution }: TaskHost): string => `
  sockets=/tmp/populi-ssh-$(id -u)
  mkdir -p "$sockets" 2>/dev/null; [ -O "$sockets" ] && [ ! -L "$sockets" ] || sockets=$folder
  export TMUX_TMPDIR="$sockets"/${quoteForShell([execution])}
  export SCREENDIR="$TMUX_TMPDIR/screen"
  mkdir -p "$SCREENDIR"`

/**
 * VS Code also reuses a server, which it finds in a folder. It pipes a script into a shell, whose first lines set that folder and ignore
 * the environment, so that line is edited on its way. The folder has the task's name, so that the next such task needs no download.
 */
const separateVsCode = ({ name }: TaskHost): string => String.raw`
case $SSH_TTY:$SSH_ORIGINAL_COMMAND in : | :sh | :bash)
  pipe=$0.$$
  mkfifo "$pipe" && {
    exec 3<&0
    { sed -u '/^VSCODE_AGENT_FOLDER="$HOME\/\.vscode-server[a-z-]*"$/{s|"$|/tasks/${name}"|;q;};40q'; exec cat; } <&3 >"$pipe" 2>/dev/null &
    exec <"$pipe" 3<&-
    rm "$pipe"
  }
esac`

const buildSessionScript = (task: TaskHost | undefined): string => `${task ? separateVsCode(task) : ''}
cd ${task?.startsAtHome ? '' : '"$PWD"'}
[ "\${SSH_ORIGINAL_COMMAND+given}" ] || { ${LOGIN_SHELL_SCRIPT}; }
set -- "$SSH_ORIGINAL_COMMAND"; unset SSH_ORIGINAL_COMMAND; exec "$SHELL" -c "$1"`

/**
 * Reads the user and both keys from its first lines of input. `sshd` gives a session new variables and the home folder, so the script
 * `session` restores those of the task. It is in memory, because they may be secrets. The exit code of `sshd`
 * only says how the client has left.
 */
export const buildServerScript = (task: TaskHost | undefined): string => `
sshd=$(PATH=$PATH:/usr/sbin:/sbin command -v sshd) || exit ${EXIT_NO_SERVER}
read -r user && read -r client && read -r key || exit 0
[ "$user" = "$(id -un)" ] || { echo "the account is $(id -un)" >&2; exit ${EXIT_OTHER_ACCOUNT}; }
folder=$(mktemp -d -p /dev/shm 2>/dev/null || mktemp -d) || exit
trap 'rm -r "$folder"' EXIT
trap exit HUP INT TERM
(
  umask 077
  printf %b "$key" >"$folder/key"
  echo "$client" >"$folder/client"
  unset START_SSHD SSH_AUTH_SOCK SSH_CLIENT SSH_CONNECTION SSH_ORIGINAL_COMMAND SSH_TTY TERM DISPLAY
  export SHLVL=1 PWD${task ? separateSockets(task) : ''}
  export -p
  printf %s ${quoteForShell([buildSessionScript(task)])}
) >"$folder/session"
for sftp in /usr/lib/openssh /usr/libexec/openssh /usr/lib/ssh /usr/libexec/ssh; do [ -x $sftp/sftp-server ] && break; done
pam=
if [ "$user" = root ]; then mkdir -p /run/sshd; grep -qs '^root:!' /etc/shadow && pam=-oUsePAM=yes; fi
"$sshd" -ie -f /dev/null -h "$folder/key" -o "AuthorizedKeysFile $folder/client" -o "ForceCommand exec sh $folder/session" \\
  -o "Subsystem sftp $sftp/sftp-server" $pam -o AuthenticationMethods=publickey -o StrictModes=no -o LogLevel=FATAL \\
  -o PrintMotd=no -o PrintLastLog=no -o 'AcceptEnv LANG LC_*' -o X11Forwarding=yes -o ClientAliveInterval=1200
exit 0`
