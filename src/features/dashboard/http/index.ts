/** The HTTP server of the dashboard. A node loads it only if a browser is signed in or a sign-in link is created. */
export { type DashboardApiRequest, DashboardHttpServer, readDashboardAssets } from './page-server.ts'
