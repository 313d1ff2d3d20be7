import type { FirewallView } from '../spec.ts'

type Protocol = 'tcp' | 'udp'

/** The usual name of the chain, for an account that may not list the real ones. */
const USUAL_CHAIN = 'inet filter input'

/** The command that opens a port in the firewall of a machine. Without a known firewall, it names all that are common. */
export function openPort(
  firewall: FirewallView | undefined,
  port: number,
  protocol: Protocol = 'tcp',
): string {
  const kinds = firewall === undefined ? (['ufw', 'firewalld', 'nft'] as const) : [firewall.kind]
  const chains = firewall === undefined || firewall.chains.length === 0 ? [USUAL_CHAIN] : firewall.chains
  return kinds.map((kind) => `\`${COMMANDS[kind](port, protocol, chains)}\``).join(' or ')
}

const COMMANDS: Readonly<
  Record<FirewallView['kind'], (port: number, protocol: Protocol, chains: readonly string[]) => string>
> = {
  ufw: (port, protocol) => `sudo ufw allow ${port}/${protocol}`,
  firewalld: (port, protocol) =>
    `sudo firewall-cmd --permanent --add-port=${port}/${protocol} && sudo firewall-cmd --reload`,
  nft: (port, protocol, chains) =>
    chains.map((chain) => `sudo nft insert rule ${chain} ${protocol} dport ${port} accept`).join(' && '),
}
