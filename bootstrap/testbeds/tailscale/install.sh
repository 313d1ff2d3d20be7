#!/usr/bin/env bash
# Builds tailscaled, tailscale and a control server for the trip drill, into node_modules/.cache/tailscale. Needs Go, and about ten minutes.
# The tags leave out everything that would call a server of Tailscale or of a cloud.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")"
version=${TAILSCALE_VERSION:-v1.102.5}
target=$(cd ../../.. && pwd)/node_modules/.cache/tailscale
tags=$(printf 'ts_omit_%s,' logtail netlog captiveportal clientupdate portmapper debugportmapper cloud aws identityfederation)

mkdir -p "$target/module/control"
cp control.go "$target/module/control/"
cd "$target/module"
[ -f go.mod ] || go mod init lab
go get "tailscale.com@$version"
go build -mod=mod -tags "$tags" -o "$target/" ./control tailscale.com/cmd/tailscaled tailscale.com/cmd/tailscale
