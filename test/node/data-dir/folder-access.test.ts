import {
  chownSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join, relative } from 'node:path'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { CodedError } from '../../../src/base/index.ts'
import { initNode } from '../../../src/library/index.ts'
import { type Account, checkDataDirAccess } from '../../../src/node/data-dir/folder-access.ts'
import { DataDirWatch } from '../../../src/node/data-dir/folder-watch.ts'

let dataDir: string
beforeEach(async () => {
  dataDir = join(mkdtempSync(join(tmpdir(), 'populi-access-')), 'my desk')
  await initNode({ dataDir, nodeId: 'desk' })
  for (const folder of ['output/submitter', 'output/worker', 'events', 'exec'])
    mkdirSync(join(dataDir, folder), { recursive: true })
  for (const file of [
    'output/worker/t.out',
    'events/mesh.log',
    'exec/7.execution',
    'populi.toml',
    'control.sock',
  ])
    writeFileSync(join(dataDir, file), '')
})
afterEach(() => rmSync(join(dataDir, '..'), { recursive: true, force: true }))

const failing = (code: string): Error => Object.assign(new Error(code), { code })

function refusal(account?: Account): CodedError {
  try {
    checkDataDirAccess(dataDir, { command: 'up' }, account)
  } catch (thrown) {
    if (thrown instanceof CodedError) return thrown
    throw thrown
  }
  throw new Error('nothing was refused')
}

describe('an account without access', () => {
  /** An account that may use everything except `part`. The files belong to the account that runs this test. */
  const shutOutOf = (part: string, code = 'EACCES'): Account => ({
    uid: 4_000_000,
    access: (path) => {
      if (relative(dataDir, path) === part) throw failing(code)
    },
  })

  test.each([
    ...[
      '',
      'db',
      'db/LOCK',
      'db/CURRENT',
      'db.mark',
      'identity.key',
      'identity.cbor',
      'db.format',
      'populi.toml',
    ],
    ...[
      'output',
      'output/worker',
      'output/worker/t.out',
      'events',
      'events/mesh.log',
      'exec',
      'exec/7.execution',
    ],
    'control.sock',
  ])('"%s": the message names it, its owner, and the command that mends it', (part) => {
    const error = refusal(shutOutOf(part))
    expect(error.code).toBe('store.no_access')
    expect(error.message).toContain(`${join(dataDir, part)}, which belongs to `)
    expect(error.hint).toContain(`\`sudo chown -R 4000000 '${dataDir}'\``)
  })

  test('that owns the file is told how to give itself the right', () => {
    const error = refusal({ ...shutOutOf('db.mark'), uid: statSync(dataDir).uid })
    expect(error.hint).toContain(`\`chmod -R u+rwX '${dataDir}'\``)
  })

  test('to the place of a new folder gets the command that makes it', () => {
    const place = join(dataDir, '..')
    const account: Account = {
      uid: 4_000_000,
      access: (path) => {
        if (path === place) throw failing('EACCES')
      },
    }
    const fresh = join(place, 'not/there')
    expect(() => checkDataDirAccess(fresh, { command: 'init', isMaking: true }, account)).toThrow(
      expect.objectContaining({
        code: 'store.no_access',
        hint: expect.stringContaining(`\`sudo install -d -m 700 -o 4000000 ${fresh}\``),
      }),
    )
    checkDataDirAccess(fresh, { command: 'up' }, account)
  })

  test('to a disk that is mounted read-only can still look into its store', () => {
    expect(refusal(shutOutOf('db', 'EROFS')).code).toBe('store.read_only')
    const account: Account = {
      uid: 4_000_000,
      access: (_, mode) => {
        if ((mode & 2) !== 0) throw failing('EROFS')
      },
    }
    checkDataDirAccess(dataDir, { command: 'store check', isReading: true }, account)
  })
})

// Only root can give a file away.
test.each(process.geteuid?.() === 0 ? ['identity.key', '.'] : [])(
  'root is refused where another account owns %s, told what to type, and leaves nothing',
  (part) => {
    if (part === '.') rmSync(join(dataDir, 'identity.key'))
    chownSync(join(dataDir, part), 4_000_000, 4_000_000)
    const before = readdirSync(dataDir)
    const error = refusal()
    expect(error.code).toBe('store.other_account')
    expect(error.hint).toContain(`\`sudo -u '#4000000' populi up --data-dir '${dataDir}'\``)
    expect(readdirSync(dataDir)).toEqual(before)
  },
)

test.runIf(process.geteuid?.() === 0)(
  'root may make a node in a folder of another account that has none',
  () => {
    chownSync(dataDir, 4_000_000, 4_000_000)
    const purpose = { command: 'init', isMaking: true }
    expect(() => checkDataDirAccess(dataDir, purpose)).not.toThrow()
    rmSync(join(dataDir, 'identity.key'))
    expect(() => checkDataDirAccess(dataDir, purpose)).not.toThrow()
    writeFileSync(join(dataDir, 'identity.key'), '')
    chownSync(join(dataDir, 'identity.key'), 4_000_000, 4_000_000)
    expect(() => checkDataDirAccess(dataDir, purpose)).toThrow(
      expect.objectContaining({ code: 'store.other_account' }),
    )
  },
)

test.each([
  ['db', 'a file'],
  ['output/worker', 'a file'],
  ['db.mark', 'a folder'],
  ['identity.key', 'a folder'],
  ['db', 'a link to a missing file'],
])('%s that is %s is no damage', (part, found) => {
  const path = join(dataDir, part)
  rmSync(path, { recursive: true })
  if (found === 'a file') writeFileSync(path, '')
  else if (found === 'a folder') mkdirSync(path)
  else symlinkSync('/mnt/not-there', path)
  const error = refusal()
  expect(error.code).toBe('store.wrong_kind')
  expect(error.message).toContain(`${path} is ${found}`)
})

test('what else lies in the folder is not looked at', () => {
  writeFileSync(join(dataDir, 'output/notes.txt'), '')
  mkdirSync(join(dataDir, 'db.mark.bak'))
  const seen: string[] = []
  checkDataDirAccess(dataDir, { command: 'up' }, { uid: 4_000_000, access: (path) => seen.push(path) })
  expect(seen.filter((path) => /notes|bak/.test(path))).toEqual([])
  expect(readdirSync(dataDir).filter((name) => name.startsWith('.'))).toEqual([])
})

describe('the folder of a running node', () => {
  function watched() {
    const errors: CodedError[] = []
    const told = Promise.withResolvers<CodedError>()
    let poll: () => void = () => undefined
    const watch = new DataDirWatch(dataDir)
    const scheduler = {
      now: () => 0,
      after: () => () => undefined,
      every: (_: number, callback: () => void) => {
        poll = callback
        return () => {
          poll = () => undefined
        }
      },
    }
    watch.start(scheduler, (error) => {
      errors.push(error)
      told.resolve(error)
    })
    return { watch, told: told.promise, poll: () => poll() }
  }

  test.each<[string, () => void]>([
    ['deleted', () => rmSync(dataDir, { recursive: true })],
    ['moved', () => renameSync(dataDir, `${dataDir}2`)],
    [
      'replaced',
      () => {
        renameSync(dataDir, `${dataDir}2`)
        mkdirSync(join(dataDir, 'db'), { recursive: true })
        writeFileSync(join(dataDir, 'db/LOCK'), '')
      },
    ],
  ])('that was %s is missed', async (_, change) => {
    const { watch, told, poll } = watched()
    expect(watch.poll()).toBeUndefined()
    change()
    expect(watch.poll()).toMatchObject({ code: 'store.gone' })
    poll()
    expect(await told).toMatchObject({ code: 'store.gone', details: { path: dataDir } })
  })
})
