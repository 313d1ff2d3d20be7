#!/bin/sh
# Installs Populi Mesh on Linux or macOS. `sh install.sh --help` lists the options.
# The last line calls the functions, so a script that was only half downloaded does nothing.
set -eu

VERSION=
URL=
HASHES=

usage() {
  cat <<EOT
sh install.sh [options]

  Installs populi $VERSION. It becomes a Debian package if you are root on a system with dpkg. Otherwise the program
  goes into ~/.local, or for root into /usr/local.

  --from PLACE   the folder or the URL that has the packages, if they do not lie beside this script
  --dry-run      prints the commands that would change something, and changes nothing
  --uninstall    stops the node and its tasks, removes the program and its service, and keeps the data of the node
  --yes          does not ask before --uninstall ends tasks
  --help         prints this text
EOT
}

main() {
  task=install
  from=
  dry=
  yes=
  while [ $# -gt 0 ]; do
    case $1 in
      --from)
        from=${2-}
        [ -n "$from" ] || fail 'After --from, write the folder or the URL that has the packages.'
        shift
        ;;
      --dry-run) dry=yes ;;
      --uninstall) task=uninstall ;;
      --yes) yes=yes ;;
      --help) task=usage ;;
      *) fail "There is no option $1. To see all options, type: sh install.sh --help" ;;
    esac
    shift
  done

  system=$(uname -s)
  prefix=$HOME/.local
  [ "$(id -u)" != 0 ] || prefix=/usr/local
  programs=$prefix/lib/populi
  "$task"
}

fail() {
  echo "$1" >&2
  exit 1
}

# Runs a command that changes something.
change() {
  if [ -n "$dry" ]; then echo "$*"; else "$@"; fi
}

install() {
  check_system
  work=$(mktemp -d)
  unpacked=$work
  trap 'rm -rf "$work" "$unpacked"' EXIT
  trap 'exit 1' HUP INT TERM
  if wants_debian_package; then
    get_package "populi_${VERSION}_$debian.deb"
    change dpkg --install "$package"
    command=populi
    programs=/usr/lib/populi
  else
    case $HASHES in
      *-"$platform".tar.gz*) ;;
      *) fail "This release has no package for $platform. In the sources, type: npm run release -- --for here,$platform" ;;
    esac
    get_package "populi-$VERSION-$platform.tar.gz"
    install_archive
  fi
  [ -z "$dry" ] || return 0
  # Who has to restart a node has read it already.
  if is_running "$programs/"; then next=; else next=" Next, type: $command up"; fi
  echo "populi $VERSION is installed.$next"
}

# A release that was built without dpkg-deb has none.
wants_debian_package() {
  [ "$system" = Linux ] && [ "$(id -u)" = 0 ] && command -v dpkg >/dev/null || return 1
  case $HASHES in *_"$debian".deb*) ;; *) return 1 ;; esac
}

check_system() {
  case $system in
    Linux) check_linux ;;
    Darwin) check_macos ;;
    *) fail "Populi Mesh runs on Linux and macOS, and this system is $system." ;;
  esac
}

check_macos() {
  platform=darwin-arm64
  [ "$(uname -m)" = arm64 ] || fail "Populi Mesh needs a Mac with Apple silicon, and this shell runs on $(uname -m)."
  macos=$(sw_vers -productVersion)
  case $macos in
    1[012].* | 13.[0-4] | 13.[0-4].*) fail "Populi Mesh needs macOS 13.5 or newer, and this Mac has $macos." ;;
  esac
}

check_linux() {
  # A processor with 64 bits can have a system with 32.
  case $(uname -m)-$(getconf LONG_BIT 2>/dev/null || echo 64) in
    x86_64-64) platform=linux-x64 debian=amd64 ;;
    aarch64-64) platform=linux-arm64 debian=arm64 ;;
    *) fail "Populi Mesh needs a system for 64-bit x86 or ARM processors, and this one is for $(uname -m)." ;;
  esac
  # Node.js needs it, and dpkg would replace a working program before it says so. Without a list of libraries, the trial start decides.
  case $(PATH=$PATH:/sbin ldconfig -p 2>/dev/null) in
    *libatomic.so.1*) ;;
    *libc.so.6*) fail 'Populi Mesh needs the library libatomic, which this system does not have. As root, type: apt install libatomic1 (or dnf install libatomic)' ;;
  esac
  # Synology has no getconf. There the trial start of the unpacked program decides.
  command -v getconf >/dev/null || return 0
  glibc=$(getconf GNU_LIBC_VERSION 2>/dev/null) ||
    fail 'Populi Mesh needs the C library glibc, which this system does not have. Alpine Linux, for example, has musl instead.'
  glibc=${glibc#glibc }
  [ "${glibc%%.*}" -gt 2 ] || [ "${glibc#*.}" -ge 28 ] ||
    fail "Populi Mesh needs glibc 2.28 or newer, and this system has $glibc."
}

# Sets `package` to the path of the file with this name, whose content has been checked.
get_package() {
  if [ -z "$from" ]; then
    from=$(dirname -- "$0")
    [ -f "$from/$1" ] || from=$URL
  fi
  case $from in
    '') fail "$1 does not lie beside this script. Say where it is: sh install.sh --from FOLDER" ;;
    http://* | https://*)
      package=$work/$1
      change download "${from%/}/$1" "$package"
      [ -z "$dry" ] || return 0
      ;;
    *)
      package=$from/$1
      [ -f "$package" ] || fail "There is no $package."
      ;;
  esac
  if [ "$system" = Darwin ]; then hash=$(shasum -a 256 <"$package"); else hash=$(sha256sum <"$package"); fi
  case $HASHES in
    *"${hash%% *}  $1"*) ;;
    *) fail "$package is damaged, or is not the package that belongs to this script. Nothing was installed." ;;
  esac
}

download() {
  if command -v curl >/dev/null; then
    # After status 429 and 503, curl obeys Retry-After, or else waits a second and then doubles the pause.
    curl -fsSL --retry 6 -o "$2" "$1"
  elif command -v wget >/dev/null; then
    wget -q -O "$2" "$1"
  else
    fail 'To download the package, install curl or wget.'
  fi || fail "$1 could not be downloaded."
}

install_archive() {
  find_bin
  [ ! -e "$bin/populi" ] || [ -L "$bin/populi" ] || fail "$bin/populi is not from this script. Move it away first."
  new=$programs/$VERSION
  # The same version again: a node may use its folder.
  [ ! -e "$new" ] || new=$new-$$
  change mkdir -p "$programs" "$bin"
  # Not in /tmp, which may forbid to execute programs, and whose SELinux label would stay with the files.
  unpacked=$programs/.unpacked-$$
  change mkdir "$unpacked"
  change tar -xzf "$package" -C "$unpacked"
  [ -n "$dry" ] || "$unpacked/populi-$VERSION/bin/populi" version >/dev/null || fail "The program does not start from $programs on this system."
  # After a power cut, the command must be the old program or the whole new one. A plain sync serves where paths are refused.
  change find "$unpacked" ! -type l -exec sync {} + 2>/dev/null || sync
  change mv "$unpacked/populi-$VERSION" "$new"
  [ "$system" != Darwin ] || share_node
  change sync "$programs" "$prefix/lib" "$prefix" "${prefix%/*}/" 2>/dev/null || sync
  # Renaming the new link over the old one leaves no moment without the command.
  change ln -s "$new/bin/populi" "$bin/populi-$$"
  change mv -f "$bin/populi-$$" "$bin/populi"
  change sync "$bin" 2>/dev/null || sync
  link_shared
  remove_others
}

# macOS grants Full Disk Access to the real path of a program, so Node.js keeps one path through all upgrades.
share_node() {
  change mv -f "$new/bin/node" "$programs/node"
  change ln -s ../../node "$new/bin/node"
}

# Links the manual pages and completions to where man and the shells look for them. Files of the user stay.
link_shared() {
  unlink_shared
  for file in "$new"/share/*/*/*; do
    link=$prefix/${file#"$new"/}
    if [ ! -f "$file" ] || [ -e "$link" ]; then continue; fi
    # The program works without them.
    { change mkdir -p "${link%/*}" && change ln -sf "$file" "$link"; } || return 0
  done
}

unlink_shared() {
  for link in "$prefix"/share/man/man1/populi* "$prefix"/share/bash-completion/*/populi "$prefix"/share/zsh/*/_populi "$prefix"/share/fish/*/populi.fish; do
    case $(readlink "$link") in "$programs"/*) change rm -f "$link" ;; esac
  done
}

# Sets `bin`, the folder for the command, and `command`, which is what to type.
find_bin() {
  command=populi
  for bin in "$prefix/bin" "$HOME/bin"; do
    case :$PATH: in *:"$bin":*) return ;; esac
  done
  bin=$prefix/bin
  command=$bin/populi
  profile=.profile
  [ "$system" != Darwin ] || profile=.zprofile
  echo "The folder $bin is not on your PATH. To type only \`populi\`, add this line to ~/$profile and log in again:"
  echo "  PATH=\"$bin:\$PATH\""
}

# Removes the other versions, except those that a node or the guardian of a task still runs.
remove_others() {
  is_kept=
  for old in "$programs"/*; do
    if [ "$old" = "$new" ] || [ ! -d "$old" ]; then continue; fi
    if is_running "$old/bin/node" || { [ "$system" = Darwin ] && [ -n "$(mac_processes "$programs/node" "$old/")" ]; }; then
      is_kept=yes
    else
      change rm -rf "$old"
    fi
  done
  [ -z "$is_kept" ] || echo 'A node still runs with the program from before. To restart it without interrupting its tasks, type: populi service restart'
}

# Whether a program runs whose path begins like this.
is_running() {
  if [ "$system" = Darwin ]; then
    [ -n "$(mac_processes "$1" '')" ]
  else
    ls -l /proc/[0-9]*/exe 2>/dev/null | grep -qF -- "-> $1"
  fi
}

# The pids of the programs whose path begins with $1, and whose arguments contain $2. macOS has no /proc.
mac_processes() {
  ps -A -ww -o pid= -o command= | while read -r pid line; do
    case "$line " in "$1"*"$2"*) echo "$pid" ;; esac
  done
}

# Stops the nodes that were started without a service. They would go on running the commands of other machines.
stop_nodes() {
  nodes=$(nodes_of "$programs/")
  [ -n "$nodes" ] || return 0
  # shellcheck disable=SC2086
  change kill $nodes || true
  [ -z "$dry" ] || return 0
  # A task may take ten minutes to save its state.
  for _ in $(seq 660); do
    if [ -z "$(nodes_of "$programs/")" ]; then
      echo 'The node was stopped.'
      return 0
    fi
    sleep 1
  done
  fail "A node has not stopped, so nothing was removed. To end it, type: kill -9 $(nodes_of "$programs/" | xargs)"
}

# The pids of nodes and guardians with a program below this folder. A guardian may have tasks without a node.
nodes_of() {
  if [ "$system" = Darwin ]; then
    mac_processes "$1" ' up '
    return
  fi
  for process in /proc/[0-9]*; do
    case $(readlink "$process/exe" 2>/dev/null) in "$1"*) ;; *) continue ;; esac
    if tr '\0' '\n' <"$process/cmdline" 2>/dev/null | grep -qx -e up -e '.*/guardian-main.js'; then echo "${process#/proc/}"; fi
  done
}

# One line for each task of a guardian with a program below this folder. It reads /proc, because the node may be down or of another account.
tasks_of() {
  [ "$system" = Linux ] || return 0
  for parent in $(nodes_of "$1"); do
    for status in $(grep -ls "^PPid:.$parent\$" /proc/[0-9]*/status); do
      id=$(tr '\0' '\n' <"${status%/*}/environ" | sed -n 's/^POPULI_EXECUTION_ID=\([0-9][0-9]*\)-.*/\1/p')
      [ -z "$id" ] || printf '  task %s: %.100s\n' "$id" "$(tr -c '[:print:]' ' ' <"${status%/*}/cmdline" | sed 's/ *$//')"
    done
  done 2>/dev/null | sort -u -k 2,2
}

confirm_ending_tasks() {
  tasks=$(tasks_of "$1")
  [ -n "$tasks" ] || return 0
  printf 'Removing populi ends these tasks:\n%s\n' "$tasks"
  [ -z "$yes$dry" ] && [ -t 1 ] || return 0
  printf 'End them? [y/N] '
  # The standard input may be this script, piped from curl.
  read -r answer </dev/tty || answer=
  case $answer in [yY]*) ;; *) fail 'Nothing was removed.' ;; esac
}

uninstall() {
  if [ "$(id -u)" = 0 ] && dpkg --status populi >/dev/null 2>&1; then
    confirm_ending_tasks /usr/lib/populi/
    change dpkg --remove populi
    return
  fi
  [ -e "$programs" ] || fail "This script has installed nothing in $prefix."
  confirm_ending_tasks "$programs/"
  for bin in "$prefix/bin" "$HOME/bin"; do
    case $(readlink "$bin/populi") in "$programs"/*) break ;; esac
  done
  if "$bin/populi" service status >/dev/null 2>&1; then change "$bin/populi" service remove; fi
  stop_nodes
  unlink_shared
  change rm -rf "$bin/populi" "$programs" "${XDG_CACHE_HOME:-$HOME/.cache}/populi"
  echo "The program is removed. The data of the node, if there are any, stay in ${XDG_DATA_HOME:-$HOME/.local/share}/populi."
}

main "$@"
