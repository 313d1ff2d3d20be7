/** The HTTP server of the dashboard. A node loads it only when a browser is signed in, or is about to be. */
export { type PageRequest, PageServer, readPageFiles } from './page-server.ts'
