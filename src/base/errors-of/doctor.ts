import { type ErrorEntry, entry } from '../error-entry.ts'

/** Errors that only `populi doctor` reports, because these problems cause no immediate failure. */
export const DOCTOR_ERRORS = {
  'net.interface_absent': entry(
    'the interface {interface} has no address, so other machines do not reach this one there',
    503,
    1,
    'connect this network, and the node listens there at once',
  ),
  'net.overlay_unused': entry(
    '{node} shares the network {interface} with {others}, but neither side listens there, so they cannot connect away from home',
    503,
    1,
    'on {where}, run `populi up --on {interface}`; one side is enough',
  ),
  'path.long_lost': entry(
    'short messages between {node} and {others} arrive and long ones do not: the path carries less than the packets of {interface}, which have {mtu} bytes',
    503,
    1,
    'on {machines}, run `sudo ip link set {interface} mtu {smaller}`{keep}',
  ),
  'path.blocked': entry(
    '{from} cannot connect to {to} at {address}, {cause}, {consequence}',
    503,
    1,
    '{remedy}',
  ),
  'path.apart': entry(
    '{node} and {other} cannot open connections to each other, {cause}, {consequence}',
    503,
    1,
    '{remedy}; then run `populi doctor` on {other}',
  ),
  'path.local_network_denied': entry(
    '{node} has no route to {others} in the local network (EHOSTUNREACH); unless they are off, macOS denies the node that network',
    503,
    1,
    'on {node}, run `populi down` and `populi service install`, because macOS lets a service use the local network',
  ),
  'path.captured': entry(
    'the messages of {node} for {other} at {address} go through {through}{router} instead of {insteadOf}, although both machines are in that network',
    503,
    1,
    'on {node}, run {command}',
  ),
  'node.silent': entry(
    '{node} does not answer at any of its addresses: it is off, or its network is down',
    503,
    1,
    'switch it on; if it is on, run `populi doctor` there, or name its address here with `populi up --peer-address {node}=ADDRESS`',
  ),
  'node.refuses': entry(
    '{address} refuses connections: either no node is running on {node}, or this is another network in which another machine has that address',
    503,
    1,
    'if this machine is in the network of {node}, run `populi doctor` on {node}; else both need an overlay network such as Tailscale',
  ),
  'tailscale.not_listening': entry(
    '{node} is online in the tailnet, but no node listens at {address}',
    503,
    1,
    'on {node}, run `populi status`; if its node is running, run `populi up --on tailscale0` there; if that address belongs to another machine, run `populi up --peer-address {node}=ADDRESS` here',
  ),
  'node.stopped': entry(
    'the machine {node} is on, but no node is running there',
    503,
    1,
    'on {node}, run `populi up --detach`',
  ),
  'clock.apart': entry(
    'compared with this machine, {clocks}',
    503,
    1,
    'correct the wrong clock, for example with `sudo timedatectl set-ntp true`',
  ),
  'authority.voters_missing': entry(
    'the mesh has no leader, because {missing} cannot be reached and more than half of the votes ({count} in all) must be there; until then it grants no leases and admits no machines',
    503,
    1,
    'start {missing}, with `populi up --detach` on each machine; if it runs already, `populi nodes` there shows whether this machine still belongs to the mesh',
  ),
  'tailscale.relayed': entry(
    'the connection between {node} and {other} goes through the relay {relay} of Tailscale, which found no direct way, so it is slow',
    503,
    1,
    'let UDP port 41641 through the firewall of both machines{command}; `tailscale netcheck` shows what else is in the way',
  ),
  'tailscale.key_expires': entry(
    'the Tailscale key of {node} expires in {days} days, and the other machines cannot reach it over Tailscale from then on',
    503,
    1,
    'switch the expiry off for this machine in the admin console of Tailscale, or run `sudo tailscale up --force-reauth` at the keyboard of {node}; over SSH that command may lock you out',
  ),
  'tailscale.key_expired': entry(
    'the Tailscale key of {node} has expired, so the other machines cannot reach it over Tailscale',
    503,
    1,
    'on {node}, run `sudo tailscale up`, and open the address that it prints',
  ),
  'tailscale.down': entry(
    'the service of Tailscale on {node} is not connected (its state is {state}), so the other machines cannot reach it that way',
    503,
    1,
    'on {node}, run `sudo tailscale up`; a new machine may also need approval in the admin console of Tailscale',
  ),
  'sleep.lock_denied': entry(
    'polkit does not let the account {user} keep {node} awake, so the machine may suspend in the middle of a task',
    503,
    1,
    'on {node}, run {command}; if this machine never suspends, set `node.keepAwake = false` instead',
  ),
  'wsl.nat': entry(
    '{node} runs under WSL2 behind the NAT of Windows, so other machines cannot connect to it',
    503,
    1,
    'in Windows on {node}, write `networkingMode=mirrored` below [wsl2] in %UserProfile%\\.wslconfig, and run `wsl --shutdown`; that needs Windows 11, so on Windows 10 install Tailscale inside WSL instead',
  ),
  'wsl.idle_shutdown': entry(
    'the idle timeout of WSL2 on {node} stops the node and its tasks soon after the last terminal was closed',
    503,
    1,
    'in Windows on {node}, write `instanceIdleTimeout=-1` below [general] in %UserProfile%\\.wslconfig, and run `wsl --update` and `wsl --shutdown`',
  ),
  'wsl.no_systemd': entry(
    '{node} runs under WSL2 without systemd, so the node cannot be a service that starts with it',
    503,
    1,
    'on {node}, write `systemd=true` below [boot] in /etc/wsl.conf, run `wsl --shutdown` in Windows, and then `populi service install`',
  ),
  'service.not_at_boot': entry(
    'the node runs only while you are logged in',
    503,
    1,
    'to start it with the machine, run `sudo loginctl enable-linger {user}`',
  ),
} as const satisfies Record<string, ErrorEntry>
