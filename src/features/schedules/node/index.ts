/** node/schedules: the readers with which the command line checks `mesh.toml`. They load nothing else of the node. */
export { SCHEDULE_NAME } from '../schedule-name.ts'
export { CRON, ZONE } from '../timetable.ts'
