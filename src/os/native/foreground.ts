import koffi from 'koffi'

/** Whether this process leads the job that has the terminal of `descriptor`. A script leads its own commands. */
export function leadsForegroundJob(descriptor: number): boolean {
  tcgetpgrp ??= koffi.load(null).func('tcgetpgrp', 'int', ['int'])
  return tcgetpgrp(descriptor) === process.pid
}

let tcgetpgrp: ((descriptor: number) => number) | undefined
