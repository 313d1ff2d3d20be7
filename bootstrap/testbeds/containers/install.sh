#!/usr/bin/env bash
# Installs the real container engines for tests and for `npm run drill -- tasks --engine`. Needs Debian and root.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../../.."
tools=$PWD/node_modules/.cache/docker
export DEBIAN_FRONTEND=noninteractive

[ ! -x "$tools/usr/bin/docker-init" ] || exit 0
apt-get -qq update
apt-get -qq install -y --no-install-recommends podman runc conmon uidmap catatonit busybox-static tini bubblewrap slirp4netns python3-pip >/dev/null

# These are only unpacked, because their packages would start services on the machine.
mkdir -p "$tools"
(cd "$tools" && apt-get -qq -o APT::Sandbox::User=root download docker.io containerd docker-registry)
for package in "$tools"/*.deb; do dpkg -x "$package" "$tools" && rm "$package"; done
ln -sf /usr/bin/tini-static "$tools/usr/bin/docker-init"
