/** Each task says what has happened to its own files, and exit code 0 means that they are here. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished } from 'vitest'
import { TestMesh } from './support/mesh.ts'
import { UserShell } from './support/user-shell.ts'

let mesh: TestMesh
let user: UserShell

beforeAll(async () => {
  mesh = await TestMesh.form(['nas', 'laptop'], { POPULI_LEASE_TTL_MS: '120000' })
})
afterAll(() => mesh?.end())
beforeEach(() => {
  user = new UserShell(mesh.get('laptop'))
})

const GO = `until [ -e "$0" ]; do sleep 0.1; done`

describe.each(['here', 'nas'])('2 real nodes, with --keeper %s', (keeper) => {
  const S = `populi submit --files --on nas --keeper ${keeper}`

  it('120 conflicts of one task hide neither each other nor that of the next', async () => {
    const [a, b] = (
      await user.out(`${S} -- sh -c '${GO}; for n in $(seq 120); do echo theirs > f$n; done' "$PWD/../go"
      ${S} --after last -- sh -c 'echo theirs > model.pt'
      for n in $(seq 120); do echo mine > f$n; done; echo mine > model.pt; touch ../go`)
    ).split('\n')

    expect((await user.does(`populi wait ${b}`)).out).toMatch(/downloaded: model\.from-\S+\.pt/)
    const { err } = await user.does(`populi wait ${a}`)
    expect(err.trim().split('\n')).toHaveLength(4)
    expect(err).toContain(`for the other notices, see \`populi files ${a}\``)
    expect((await user.does(`populi files ${a}`)).err.match(/was saved as/g)).toHaveLength(120)
  })

  it('the retry of a report waits for the retry of its sweep', async () => {
    const [sweep, report] = (
      await user.out(`${S} --array 1-2 -- sh -c '[ $POPULI_ARRAY_INDEX = 1 ] || { cat fixed; ${GO}; } && cat fixed > out-$POPULI_ARRAY_INDEX' "$PWD/../go"
      ${S} --after last -- sh -c 'cat out-* > report'; touch ../go; populi wait -q last || rm ../go`)
    ).split('\n')

    const { out } =
      await user.does(`echo ok > fixed; populi retry --failed ${sweep} >&2; id=$(populi retry ${report})
      touch ../go; populi wait -q $id; cat report`)

    expect(out.trim()).toBe('ok\nok')
  })

  it('of results that are too large, the small files come, and the exit code says that others are missing', async () => {
    const { code, err } = await user.type(
      `populi wait -q $(${S} -- sh -c 'echo new > metrics; truncate -s 21G model')`,
    )

    expect([code, await user.out('ls; cat metrics')]).toEqual([5, 'metrics\nnew'])
    expect(err).toContain('only the small ones were downloaded: metrics')
    const untilMs = Date.parse(/nas keeps 2 files .* until ([\d-]+)/.exec(err)?.[1] ?? '')
    expect(untilMs - Date.now()).toBeGreaterThan(28 * 86_400_000)
    await user.does('populi files last --delete')
  })

  it('--get on the members of a shared copy downloads it once', async () => {
    const id = await user.out(
      `${S} --shared-folder --array 1-3%3 -- sh -c 'echo made | tee out-$POPULI_ARRAY_INDEX; ${GO}' "$PWD/../go"`,
    )
    for (const member of [1, 2, 3]) await user.until(`populi logs ${Number(id) + member}`, /made/)
    expect(await user.out(`populi files ${id} --get`)).toMatch(/^3 files \(15 bytes\) downloaded/)
    await user.does(`touch ../go; populi wait -q ${id}`)
  })

  it.runIf(process.platform === 'linux')(
    'a result gets its name by itself when the file is closed',
    async () => {
      await user.does('echo 0 > count')
      const viewer = spawn('sh', ['-c', 'exec 3<>count; echo open; exec cat'], { cwd: user.folder })
      onTestFinished(() => void viewer.kill())
      await once(viewer.stdout, 'data')

      const { err } = await user.does(
        `for _ in 1 2; do populi wait -q $(${S} -- sh -c 'echo $(($(cat count) + 1)) > count'); done`,
      )
      viewer.stdin.end()

      expect(err.match(/count is open in a program here/g)).toHaveLength(1)
      await user.until('ls; cat count', /^count\n2$/)
    },
  )
})
