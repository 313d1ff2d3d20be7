/** The HTTP server of the dashboard. A node loads it only when a browser is signed in, or is about to be. */
export { readPageFiles } from './page-files.ts'
export { type PageRequest, PageServer } from './page-server.ts'
