/**
 * mdns: finds a service on the networks of this machine, and answers machines that search for it (RFC 6762 and 6763). A service has a
 * type, such as `_populi._tcp`, and each of its instances has a name.
 */
export { answerSearches, type Place } from './answer-searches.ts'
export { searchFor } from './search-for.ts'
