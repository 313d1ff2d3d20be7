import { CodedError } from '../../../base/index.ts'

/** The name of a folder for an id. An id can have any characters, and must not lead anywhere else. */
export const folderNameOf = (id: string): string => encodeURIComponent(id).replace(/^\./, '%2E')

/** Checks one name from another machine. @throws CodedError `input.invalid` */
export function requireName(name: string): string {
  if (name === '' || name === '.' || name === '..' || name === '.populi' || /[/\0]/.test(name))
    throw new CodedError('input.invalid', { field: 'name of the folder', got: name, accepts: 'one name' })
  return name
}
