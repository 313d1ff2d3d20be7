#!/usr/bin/env bash
# Boots the systemd of the Debian system in FOLDER, with processes, a network and control groups of its own:
#   unshare --mount boot.sh FOLDER
# The first line of its output is the process id of systemd. The system ends when the standard input is closed.
set -euo pipefail
folder=$1

if [ "${2-}" = inside ]; then
  mount --bind "$folder" "$folder"
  mount -t proc proc "$folder/proc"
  mount -t sysfs sysfs "$folder/sys"
  mount -t cgroup2 cgroup2 "$folder/sys/fs/cgroup"
  mount -t tmpfs tmpfs "$folder/run"
  mount -t tmpfs -o mode=755 tmpfs "$folder/dev"
  for device in null zero full random urandom tty; do
    touch "$folder/dev/$device"
    mount --bind "/dev/$device" "$folder/dev/$device"
  done
  mkdir "$folder/dev/pts" "$folder/dev/shm"
  mount -t devpts -o newinstance,ptmxmode=0666 devpts "$folder/dev/pts"
  ln -s pts/ptmx "$folder/dev/ptmx"
  # Rootless containers need user namespaces, which a plain chroot does not have.
  cd "$folder"
  mount --move . /
  # With this variable, systemd leaves out what only real hardware needs.
  exec env -i container=lxc PATH=/usr/sbin:/usr/bin:/sbin:/bin \
    chroot . /lib/systemd/systemd systemd.unified_cgroup_hierarchy=1 --unit=multi-user.target
fi

groups=$folder/mnt
mount -t cgroup2 cgroup2 "$groups"
group=$groups/populi-lab-$$
mkdir "$group"
bash -c 'echo $$ >"$1/cgroup.procs"; shift; exec "$@"' move "$group" \
  unshare --mount --pid --fork --kill-child --cgroup --uts --ipc --net "$0" "$folder" inside </dev/null >/dev/null 2>&1 &
machine=$!
until grep . "/proc/$machine/task/$machine/children"; do :; done

cat >/dev/null
exec 2>/dev/null
kill -KILL "$machine"
wait "$machine" || true
until find "$group" -depth -type d -exec rmdir {} +; do sleep 0.1; done
