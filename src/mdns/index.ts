/**
 * mdns: finds a service on the networks of this machine, and answers machines that search for it (RFC 6762 and 6763). A service has a
 * type, such as `_populi._tcp`, and each of its instances has a name.
 */
export { answerMdnsQueries, type MdnsEndpoint } from './answer-searches.ts'
export { browseMdnsService } from './search-for.ts'
