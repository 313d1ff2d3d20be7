import { cacheProgramOutput, isMacos } from './programs.ts'

const managerName = cacheProgramOutput('launchctl', ['managername'])

/** Whether this process runs on a Mac outside the session of its desktop, as a launch daemon or over SSH. */
export const isOutsideMacDesktop = (): boolean => isMacos() && managerName().trim() !== 'Aqua'
