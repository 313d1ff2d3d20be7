import { existsSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { SETUP_RUNNING_MARKER, setupFileOf } from '../../../../src/features/files/core/index.ts'
import { Pair, write } from './support.ts'

test('the copy of a task with --restart always outlasts a cleanup and an interrupted setup', async () => {
  const pair = new Pair()
  const { target } = pair
  const execution = '42-all-proof'
  write(pair.folder, { sent: 'a' })
  expect(await target.call('reenter', { execution })).toBeNull()
  const request = { workspace: 'notes', name: 'notes', execution, from: await pair.offer() }
  const { folder } = await target.call('fill', request)
  write(folder, { notebook: 'b' })
  const beginSetup = () => {
    writeFileSync(setupFileOf(folder), SETUP_RUNNING_MARKER)
    return statSync(setupFileOf(folder)).mtimeMs
  }
  await expect.poll(beginSetup).toBeGreaterThan(statSync(join(folder, 'notebook')).ctimeMs)
  write(folder, { '.venv/pyvenv.cfg': 'half' })

  await target.call('cleanUp', { executions: [], workspaces: [], tasks: [], copiesMin: 9 })
  expect(await target.call('reenter', { execution })).toEqual({ folder })
  expect(['sent', 'notebook', '.venv'].filter((name) => existsSync(join(folder, name)))).toEqual([
    'sent',
    'notebook',
  ])
  beginSetup()
  expect(await target.call('collect', { execution })).toMatchObject({ files: 1 })
})
