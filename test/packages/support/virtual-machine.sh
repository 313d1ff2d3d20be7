#!/bin/sh
# Prepares a Debian system for virtual-machine.ts. It runs inside that system, under chroot.
# Every program costs seconds under emulation, so the boot leaves out all that only unknown hardware needs.
set -eu

dpkg --force-unsafe-io --install /srv/release/*_amd64.deb
systemd-machine-id-setup
rm /lib/systemd/system-generators/*
systemctl mask getty.target timers.target e2scrub_reap modprobe@ kmod-static-nodes \
  systemd-udevd systemd-udevd-control.socket systemd-udevd-kernel.socket systemd-udev-trigger \
  systemd-modules-load systemd-sysusers systemd-binfmt systemd-pstore dev-hugepages.mount sys-kernel-debug.mount sys-kernel-tracing.mount
echo DefaultTimeoutStartSec=15min | tee -a /etc/systemd/system.conf >>/etc/systemd/user.conf

# The server reads an account and a script from each line of the second serial port, and answers with a line.
cat >/srv/server.sh <<'END'
exec <>/dev/ttyS1 >&0
stty raw -echo clocal
echo 'answer 0 '
while read -r account script; do
  script=$(echo "$script" | base64 -d)
  if [ "$account" = root ]; then bash -c "$script"; else su --login "$account" --command "$script"; fi </dev/null >/run/answer 2>&1
  echo "answer $? $(base64 -w0 /run/answer)"
done
END
cat >/etc/systemd/system/lab.service <<'END'
[Unit]
Requires=multi-user.target
After=multi-user.target
[Service]
User=root
WorkingDirectory=~
ExecStart=/bin/sh /srv/server.sh
END

cd "$(mktemp -d)"
modules=$(modprobe --set-version "$(ls /lib/modules)" --show-depends --all virtio_pci virtio_blk virtio_net virtio_rng crc32c_generic ext4 |
  awk '$1 == "insmod" && !seen[$2]++ { printf "%s ", $2 }')
for file in /bin/busybox $(ldd /bin/busybox | grep -o '/[^ ]*') $modules; do install -D "$file" ".$file"; done
mkdir dev root
cat >init <<END
#!/bin/busybox sh
for module in $modules; do busybox insmod \$module; done
busybox ip address add 10.77.0.2/24 dev eth0
busybox ip link set eth0 up
busybox mount -t devtmpfs dev /dev
busybox mount -t ext4 /dev/vda /root
exec busybox switch_root /root /sbin/init
END
chmod +x init
find . | busybox cpio -o -H newc >/initrd
# No other driver is needed, and they are half of the system.
rm -r /lib/modules/*/kernel/drivers /boot/initrd.img-*
