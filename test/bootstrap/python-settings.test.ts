import { execFileSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { PYTHON } from '../../bootstrap/python/environment.ts'

const CELL = `
np.set_printoptions(precision=2)
pd.set_option("display.max_rows", 9)
pd.set_option("max_colwidth", None)
pd.options.display.float_format = str
pd.options.mode.chained_assignment = None
`

// Only the text of the cells is read, so any module can stand in for the libraries.
const NOTEBOOK = `
import sys, json as np, json as pd
from populi._statements import Statements
_ih = ["", sys.argv[1], "pool.submit(print)"]
statements = Statements(lambda _: False)
statements.since_last_call()
print(*statements.settings)
`

test.runIf(existsSync(PYTHON))('display options in a notebook are no settings to warn of', () => {
  const cwd = join(import.meta.dirname, '../../bootstrap/python')
  const found = execFileSync(PYTHON, ['-B', '-c', NOTEBOOK, CELL], { cwd, encoding: 'utf8' })
  expect(found).toBe('pd.options.mode.chained_assignment\n')
})
