import { present } from '../../src/base/index.ts'
import { MUTATIONS } from './catalogue.ts'

import { installMutation } from './install.ts'

const name = process.env['POPULI_MUTATION']
if (name !== undefined)
  installMutation(
    present(
      MUTATIONS.find((one) => one.name === name),
      `mutation ${name}`,
    ),
  )
