/** Collects the settings of WSL2 on which a node depends. */
import { existsSync } from 'node:fs'
import { LIMITS } from '../../../base/index.ts'
import { readTextFile } from '../../../node/text-files/index.ts'
import { wslConfigFiles } from '../../../os/index.ts'
import type { WslView } from '../spec.ts'
import { LOCAL_FIREWALL_HOST } from './firewall.ts'

export async function readWslSettings(): Promise<WslView> {
  const printed = await LOCAL_FIREWALL_HOST.run('wslinfo', ['--networking-mode'])
  return {
    networking: /^\w{1,32}$/m.exec(printed ?? '')?.[0],
    staysOn: wslConfigFiles()?.some((path) => switchesIdleTimeoutOff(textOrNothing(path))),
    hasSystemd: existsSync('/run/systemd/system'),
  }
}

function textOrNothing(path: string): string {
  try {
    return readTextFile(path, LIMITS.wslConfigBytesMax)
  } catch {
    return ''
  }
}

/** Whether `general.instanceIdleTimeout` is negative. WSL ignores the case of names. */
export function switchesIdleTimeoutOff(wslConfig: string): boolean {
  let section = ''
  for (const line of wslConfig.split('\n')) {
    section = /^\s*\[(\w+)\]/.exec(line)?.[1]?.toLowerCase() ?? section
    if (section === 'general' && /^\s*instanceIdleTimeout\s*=\s*"?-\d/i.test(line)) return true
  }
  return false
}
