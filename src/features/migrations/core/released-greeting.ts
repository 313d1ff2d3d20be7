/** The greeting of versions 0.1 to 0.7 names no version. Their list of libp2p protocols tells 0.7 apart, because it brought the relays. */
export const guessReleasedVersion = (libp2pProtocols: readonly string[]): string =>
  libp2pProtocols.includes('/libp2p/circuit/relay/0.2.0/hop') ? '0.7.0' : '0.6.0 or older'
