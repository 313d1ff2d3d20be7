import { homedir } from 'node:os'
import { filled, fromFile } from '../../../node/config/index.ts'

/** The token for addresses for models beyond loopback. @throws CodedError `config.invalid` */
export const loadModelsToken = (env: Readonly<Record<string, string | undefined>>): string | undefined =>
  filled(env['POPULI_MODELS_TOKEN']) ?? fromFile('POPULI_MODELS_TOKEN_FILE', env)

/** The API key of a model server, from a file of `models.keyFiles`. `undefined` when the file has none. */
export function readServerKey(path: string): string | undefined {
  try {
    const key = fromFile('models.keyFiles', { 'models.keyFiles': path.replace(/^~(?=\/)/, homedir()) })
    return /^[ -~]+$/.test(key ?? '') ? key : undefined
  } catch {
    return undefined
  }
}
