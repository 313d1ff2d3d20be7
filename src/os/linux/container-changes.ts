/**
 * Shell functions for use inside a container. `list_changes EXCEPT` prints a line if the container, its volumes or its memory file systems
 * have changed since `mark_start`, or if it cannot tell, as without `find`. It compares ctimes, which `cp -p` cannot preserve, and which a
 * deletion changes on the folder. BusyBox has no `-cnewer`, so they are whole seconds from `stat`, and the start needs a pause.
 */
export const CONTAINER_CHANGES_SCRIPT = `
mark_start() { populi_start=$(date +%s) && { sleep 1.1 || sleep 2; } || populi_start=0; }
list_changes() {
  except=$1
  set -- / /dev /dev/shm
  while read -r _ _ _ source target rest; do
    case $target in /proc/* | /sys/*) continue ;; esac
    case "$source $rest" in *'/_data '* | '/ '*' - tmpfs '*) set -- "$@" "$target" ;; esac
  done < /proc/self/mountinfo || echo unknown
  # A folder that this user cannot enter is skipped, so that every other error counts as a change.
  { find "$@" -xdev '(' -path /proc -o -path /sys -o -path "$except" -o -type c ')' -prune -o -exec stat -c %Z {} + \\
      -type d ! -perm -111 -exec /bin/sh -c '[ ! -x "$0" ]' {} ';' -prune || echo unknown
  } 2>&1 | awk -v start="$populi_start" '!/^[0-9]+$/ || $1 > start + 0 { exit 1 }' || echo changed
}`
