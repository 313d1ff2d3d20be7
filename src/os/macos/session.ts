import { isMacos, latestOutput } from './programs.ts'

const managerName = latestOutput('launchctl', ['managername'])

/** Whether this process runs on a Mac outside the session of its desktop, as a launch daemon or over SSH. */
export const isOutsideMacDesktop = (): boolean => isMacos() && managerName().trim() !== 'Aqua'
