import { readInstalledVersion } from '../../os/index.ts'

export const VERSION = readInstalledVersion()

export const isNewerVersion = (version: string, than: string): boolean =>
  version !== than && version.localeCompare(than, 'en', { numeric: true }) > 0
