#!/bin/sh
# Writes a WireGuard configuration for each of your machines. docs/operating/networks.md says what to do with them.
set -eu

usage() {
  cat >&2 <<'END'
Usage: wireguard.sh ADDRESS[:PORT] MACHINE MACHINE...

Writes wg-MACHINE.conf for each machine into the current folder. All traffic passes the first machine, which the others
reach at ADDRESS, such as 203.0.113.5 or home.example. The port is 51820 unless you name another one.

Example: wireguard.sh 203.0.113.5 box desk laptop
END
  exit 2
}

fail() {
  echo "wireguard.sh: $1" >&2
  exit 1
}

[ $# -ge 3 ] || usage
[ $# -le 254 ] || fail "$(($# - 1)) machines do not fit into the network 10.8.0.0/24, which has room for 253."
command -v wg >/dev/null || fail 'wg is missing. Install it, on Debian and Ubuntu with: sudo apt install wireguard-tools'
endpoint=$1
shift
case $endpoint in
  \[*\]:*) port=${endpoint##*:} ;;
  \[*\]) port=51820 endpoint=$endpoint:51820 ;;
  *:*:*) port=51820 endpoint="[$endpoint]:51820" ;;
  *:*) port=${endpoint##*:} ;;
  *) port=51820 endpoint=$endpoint:51820 ;;
esac
seen=' '
for name; do
  case $name in
    '' | *[!a-zA-Z0-9-]*) fail "\"$name\" is no name of a machine: use letters, digits and hyphens." ;;
  esac
  case $seen in *" $name "*) fail "$name is named twice." ;; esac
  seen="$seen$name "
  [ ! -e "wg-$name.conf" ] || fail "wg-$name.conf exists already. Delete it, or use another folder."
done

# The files contain private keys.
umask 077
first=$1
first_key=$(wg genkey)
first_public=$(echo "$first_key" | wg pubkey)
# Forwarding lets the other machines reach each other. Every path carries packets of 1280 bytes.
cat >"wg-$first.conf" <<END
[Interface]
PrivateKey = $first_key
Address = 10.8.0.1/24
ListenPort = $port
MTU = 1280
PostUp = sysctl -w net.ipv4.ip_forward=1
END
shift
number=2
for name; do
  key=$(wg genkey)
  cat >>"wg-$first.conf" <<END

# $name
[Peer]
PublicKey = $(echo "$key" | wg pubkey)
AllowedIPs = 10.8.0.$number/32
END
  # The packets every 25 seconds keep the way through the router of the household open.
  cat >"wg-$name.conf" <<END
[Interface]
PrivateKey = $key
Address = 10.8.0.$number/24
MTU = 1280

# $first
[Peer]
PublicKey = $first_public
Endpoint = $endpoint
AllowedIPs = 10.8.0.0/24
PersistentKeepalive = 25
END
  number=$((number + 1))
done
echo "Written: wg-$first.conf$(printf ', wg-%s.conf' "$@"). They contain private keys: copy each one to its machine, and delete it here."
