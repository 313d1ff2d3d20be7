import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { stripTypeScriptTypes } from 'node:module'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { describe, expect, test } from 'vitest'
import { CheckerSuite } from '../../../simulations/checkers/index.ts'
import { MUTATIONS } from '../../../simulations/mutations/catalogue.ts'
import { type Mutation, mutate } from '../../../simulations/mutations/mutation.ts'
import { type FindSeed, listCases, runMutations } from '../../../simulations/mutations/run-mutations.ts'
import { type Caught, readSeeds } from '../../../simulations/mutations/seeds.ts'
import { SCENARIOS } from '../../../simulations/scenarios/index.ts'

const ROOT = join(import.meta.dirname, '../../..')
const read = (file: string): string => readFileSync(join(ROOT, file), 'utf8')

const mutation = (name: string, ...edits: Mutation['edits']): Mutation => ({
  name,
  why: 'for this test',
  edits,
  scenarios: ['first', 'second'],
})

describe('the catalogue', () => {
  test.each(MUTATIONS.map((one) => [one.name, one] as const))(
    '%s fits the source, and what comes of it can be parsed',
    (_, one) => {
      for (const file of new Set(one.edits.map((edit) => edit.file)))
        expect(() => stripTypeScriptTypes(mutate(one, file, read(file)))).not.toThrow()
    },
  )

  test('contains enough bugs, each with its own name and reason, in production code or the simulated guardian', () => {
    expect(MUTATIONS.length).toBeGreaterThanOrEqual(16)
    expect(new Set(MUTATIONS.map(({ name }) => name)).size).toBe(MUTATIONS.length)
    expect(new Set(MUTATIONS.map(({ why }) => why)).size).toBe(MUTATIONS.length)
    for (const { name, edits } of MUTATIONS) {
      expect(name).toMatch(/^[a-z]+(-[a-z]+)+$/)
      for (const { file } of edits) expect(file).toMatch(/^(src|simulations\/world)\//)
    }
  })

  test('uses only names that exist in its file, because others would be caught for the wrong reason', () => {
    const words = (text: string): readonly string[] =>
      text.replace(/'[^'\n]*'/g, '').match(/(?<![.\w])[A-Za-z_]\w*/g) ?? []
    const unknown = MUTATIONS.flatMap(({ name, edits }) =>
      edits.flatMap(({ file, replace }) => {
        const known = new Set(words(read(file)))
        return words(replace).flatMap((word) => (known.has(word) ? [] : `${name}: ${word}`))
      }),
    )
    // Names of fields that the file uses, of the language, and of the replacement itself.
    const fine = /: (Math|undefined|void|messages|key)$/
    expect(unknown.filter((one) => !fine.test(one))).toEqual([])
  })

  test('names scenarios that exist', () => {
    const known = SCENARIOS.map(({ name }) => name)
    for (const { scenarios } of MUTATIONS) {
      expect(scenarios).not.toEqual([])
      for (const scenario of scenarios) expect(known).toContain(scenario)
    }
  })
})

describe('a mutation', () => {
  const edit = { file: 'src/a.ts', find: 'a < b', replace: 'a <= b' }

  test('changes its place and nothing else, even with special characters in the replacement', () => {
    expect(mutate(mutation('m', edit), 'src/a.ts', 'if (a < b) f()')).toBe('if (a <= b) f()')
    const odd = { ...edit, replace: "$& $' $$" }
    expect(mutate(mutation('m', odd), 'src/a.ts', 'if (a < b) f()')).toBe("if ($& $' $$) f()")
  })

  test('may have several places, also in one file, and each file gets only its own', () => {
    const other = { file: 'src/a.ts', find: 'f()', replace: 'g()' }
    const elsewhere = { file: 'src/b.ts', find: 'x', replace: 'y' }
    expect(mutate(mutation('m', edit, other, elsewhere), 'src/a.ts', 'if (a < b) f()')).toBe(
      'if (a <= b) g()',
    )
  })

  test.each([
    ['is not there', 'if (a > b) f()', 'occurs 0 times'],
    ['is there twice', 'a < b, a < b', 'occurs 2 times'],
  ])('is stale when its text %s', (_, source, message) => {
    expect(() => mutate(mutation('m', edit), 'src/a.ts', source)).toThrow(
      `mutation m is stale: its text ${message} in src/a.ts instead of once`,
    )
  })

  test('that changes nothing is refused', () => {
    const idle = { ...edit, replace: edit.find }
    expect(() => mutate(mutation('m', idle), 'src/a.ts', 'a < b')).toThrow('changes nothing')
  })
})

describe('a process with a mutation', () => {
  const PRELOAD = join(ROOT, 'simulations/mutations/preload.ts')
  const run = (name: string | undefined, script: string): string =>
    execFileSync(process.execPath, ['--import', PRELOAD, '--input-type=module', '-e', script], {
      env: { ...process.env, ...(name === undefined ? {} : { POPULI_MUTATION: name }) },
      encoding: 'utf8',
      stdio: 'pipe',
    }).trim()
  const EXPIRY = `
    const { LeaseExpiry } = await import('${pathToFileURL(join(ROOT, 'src/authority/index.ts'))}')
    const expiry = new LeaseExpiry(0)
    expiry.begin([{ leaseId: 1, renewals: 0, ttlMs: 100 }], 0)
    console.log(expiry.due(100).length)`

  test('runs the mutated production code, and the original code without it', () => {
    expect(run(undefined, EXPIRY)).toBe('1')
    expect(run('new-leader-starts-no-spans', EXPIRY)).toBe('0')
  })

  test('runs it in its worker threads, too', () => {
    const script = `
      import { Worker } from 'node:worker_threads'
      new Worker(new URL('data:text/javascript,' + encodeURIComponent(${JSON.stringify(EXPIRY)})))
      ${EXPIRY}`
    expect(run('new-leader-starts-no-spans', script).split('\n')).toEqual(['0', '0'])
  })

  test('fails when it never loads what is mutated, or when there is no such mutation', () => {
    expect(() => run('new-leader-starts-no-spans', 'console.log(1)')).toThrow(/not loaded/)
    expect(() => run('no-such-mutation', 'console.log(1)')).toThrow(/mutation no-such-mutation/)
  })
})

describe('the search', () => {
  const REMEMBERED: Caught = { mutation: 'm', scenario: 'second', seed: 3, checker: 'fencing' }

  /** A mutant that fails with some seeds of the second scenario, of which some fail without it as well. */
  async function search(failing: readonly number[], unclear: readonly number[] = [], rows = [REMEMBERED]) {
    const asked: string[] = []
    let result: Caught | undefined
    const findSeed: FindSeed = async ({ mutation, scenario }, seeds) => {
      asked.push(`${mutation ?? 'none'} ${scenario} ${seeds[0]}+${seeds.length}`)
      const seed = seeds.find((one) => (mutation === undefined ? unclear : failing).includes(one))
      return seed === undefined || scenario === 'first' ? undefined : { seed, checker: 'fencing' }
    }
    await runMutations(listCases([mutation('m')], rows), findSeed, (_, caught) => {
      result = caught
    })
    return { asked, seed: result?.seed }
  }

  test('tries the remembered seed first, and others when it passes', async () => {
    expect(await search([1, 3])).toEqual({ asked: ['m second 3+1', 'none second 3+1'], seed: 3 })
    expect(await search([5, 9])).toMatchObject({ seed: 5 })
  })

  test('tries few seeds of every scenario before many of any', async () => {
    const { asked, seed } = await search([], [], [])
    expect(asked.slice(0, 3)).toEqual(['m first 1+8', 'm second 1+8', 'm first 9+24'])
    expect(seed).toBeUndefined()
  })

  test('ignores seeds that also fail without the mutation', async () => {
    expect(await search([3, 7], [3])).toMatchObject({ seed: 7 })
    expect(await search([3], [3])).toMatchObject({ seed: undefined })
  })
})

describe('the remembered seeds', () => {
  test('have every mutation and no other', () => {
    const hint = 'npm run sim -- --mutations --save --only NAME'
    expect(new Set(readSeeds().map((row) => row.mutation)), hint).toEqual(
      new Set(MUTATIONS.map(({ name }) => name)),
    )
  })

  test('have a mutation that each checker must catch', () => {
    const sink = { violation: () => undefined, undecided: () => undefined }
    const options = { driftRatio: 0.05, driftBounded: true, historiesComplete: true, grantWithinMs: 1 }
    const required = listCases(MUTATIONS, readSeeds()).map(({ checker }) => checker)
    expect(required).toEqual(expect.arrayContaining([...new CheckerSuite(sink, options).names]))
  })
})
