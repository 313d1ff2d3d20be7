const START_STAMP = '/dev/shm/.populi-start'

/**
 * Shell functions for use inside a container. `list_changes EXCEPT` prints what was written to the container or its volumes since
 * `mark_start`. It also prints a line if it cannot tell, as without `find`. The pause is for BusyBox, which compares whole seconds.
 */
export const CONTAINER_CHANGES_SCRIPT = `
mark_start() { true > ${START_STAMP}; sleep 1.1 || sleep 2; }
list_changes() {
  find ${START_STAMP} -xdev -newer ${START_STAMP} || echo unknown
  except=$1
  set -- /
  while read -r _ _ _ source target _; do case $source in */_data) set -- "$@" "$target" ;; esac; done < /proc/self/mountinfo
  find "$@" -xdev '(' -path /proc -o -path /sys -o -path /dev -o -path "$except" ')' -prune -o -newer ${START_STAMP} -print
}`
