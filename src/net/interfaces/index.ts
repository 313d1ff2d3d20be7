/** net/interfaces: lists and classifies this machine's network interfaces. Importing it does not load the networking stack. */
export {
  type InterfaceTable,
  type OwnInterface,
  ownInterfaces,
  reachableAddresses,
} from './own-interfaces.ts'
