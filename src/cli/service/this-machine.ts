/** The service manager of the machine on which this program runs. */

import { execFile } from 'node:child_process'
import { homedir, userInfo } from 'node:os'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import type { SettingsContributor } from '../../base/values/index.ts'
import { createControlClient, UPGRADE_CALLS } from '../../node/control/index.ts'
import { isMacos } from '../../os/index.ts'
import { LaunchdService } from './launchd.ts'
import { findRelaunchCommand } from './program.ts'
import type { ServiceHost } from './service-host.ts'
import type { ServiceManager } from './service-manager.ts'
import { SystemdService } from './systemd.ts'

export function createServiceManager(features: readonly SettingsContributor[]): ServiceManager {
  const { env } = process
  const uid = process.getuid?.() ?? 0
  const host = {
    uid,
    env,
    call: (argv) => call(argv, { XDG_RUNTIME_DIR: `/run/user/${uid}`, ...env, LC_ALL: 'C', TZ: 'UTC' }),
    pause: (ms) => setTimeout(ms),
    connect: (dataDir) => createControlClient(dataDir, UPGRADE_CALLS),
    program: findRelaunchCommand,
    settings: (dataDir) => readSettings(dataDir, features),
  } satisfies Omit<ServiceHost, 'unitFolder'>
  if (isMacos()) {
    const user = userInfo().username
    return new LaunchdService({ ...host, unitFolder: '/Library/LaunchDaemons', user, home: homedir() })
  }
  const settings = env['XDG_CONFIG_HOME'] || join(homedir(), '.config')
  const unitFolder = uid === 0 ? '/etc/systemd/system' : join(settings, 'systemd', 'user')
  return new SystemdService({ ...host, unitFolder, bootedPath: '/run/systemd/system' })
}

/** Runs a program. `env` must set the locale and time zone that the parsers expect, and `XDG_RUNTIME_DIR`, which is missing after `su`. */
function call(
  [program = '', ...args]: readonly string[],
  env: NodeJS.ProcessEnv,
): ReturnType<ServiceHost['call']> {
  return new Promise((resolve) => {
    execFile(program, args, { env }, (cause, stdout, stderr) => {
      // `code` is a text such as ENOENT when the program could not be started.
      const code = cause === null ? 0 : Number(cause.code) || 1
      resolve({ code, stdout, stderr: stderr || (cause?.message ?? '') })
    })
  })
}

/** Reads only `populi.toml`, because the service does not inherit this shell's environment. */
async function readSettings(
  dataDir: string,
  features: readonly SettingsContributor[],
): ReturnType<ServiceHost['settings']> {
  const [{ loadConfig }, { loadIdentity }] = await Promise.all([
    import('../../node/config/index.ts'),
    import('../../node/identity/index.ts'),
  ])
  await loadIdentity(dataDir, Date.now())
  return loadConfig({ dataDir, env: {}, flags: {}, features })
}
