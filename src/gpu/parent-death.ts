import koffi from 'koffi'

const PR_SET_PDEATHSIG = 1
const SIGKILL = 9

/**
 * Makes the kernel kill this process when its parent ends, even while it hangs in a call. Works on Linux only, and does
 * nothing elsewhere.
 */
export function killSelfOnParentExit(): void {
  if (process.platform !== 'linux') return
  koffi.load(null).func('prctl', 'int', ['int', 'ulong'])(PR_SET_PDEATHSIG, SIGKILL)
}
