/** net/interfaces: which network interfaces this machine has, and what they are for. Loads no part of the network. */
export {
  type InterfaceTable,
  type OwnInterface,
  ownInterfaces,
  reachableAddresses,
} from './own-interfaces.ts'
