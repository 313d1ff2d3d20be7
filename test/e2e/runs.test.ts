/** The four questions about past runs, after two sweeps from branches that no longer exist. */
import { afterAll, beforeAll, expect, it } from 'vitest'
import { controlClient } from '../../bootstrap/testbeds/control-client.ts'
import { handleDashboardCall } from '../../src/features/dashboard/node/page-calls.ts'
import type { DashboardApi } from '../../src/features/dashboard/spec.ts'
import { TestMesh } from './support/mesh.ts'
import { UserShell } from './support/user-shell.ts'

let mesh: TestMesh

beforeAll(async () => {
  mesh = await TestMesh.form(['nas', 'laptop', 'desk'], { POPULI_LEASE_TTL_MS: '120000' })
})
afterAll(() => mesh?.end())

const TRAIN = `WIDTH=1
mkdir -p out; echo "weights $WIDTH $1 $SEED \${#HF_TOKEN}" > out/model-$1
echo "step 1 loss 9"; echo "step 2 loss 0.$((WIDTH * $1))"`

it.each(['here', 'nas'])(
  'keeper %s: what made it, what differed, which was best, and the same again',
  async (keeper) => {
    const user = new UserShell(mesh.get('laptop'), { HF_TOKEN: 'hunter2-hunter2' })
    const sweep = (branch: string, width: number, seed: number) =>
      user.out(`git checkout -qfb ${branch} main; sed -i s/WIDTH=1/WIDTH=${width}/ train.sh; echo KEY=hunter${seed} > .env.local
      id=$(printf '3\\n1\\n2\\n' | populi submit --files --on desk --keeper ${keeper} --name ${branch}-${keeper} --each - --env SEED=${seed} --env HF_TOKEN -- sh train.sh)
      populi wait -q $id; echo $id`)
    await user.does(
      `cat > train.sh <<'E'\n${TRAIN}\nE\necho out > .gitignore; git init -qb main; git add .; git commit -qm first`,
    )
    const first = await sweep('narrow', 2, 7)
    await user.does('mv out/model-1 out/best')
    const second = await sweep('wide', 3, 8)
    await user.does('git checkout -qf main; git branch -D narrow wide')

    const { metric, tasks } = JSON.parse(await user.out(`populi best ${first} ${second} --json`))
    expect([metric, ...tasks.map(({ value }: { value: number }) => value)]).toEqual([
      'loss',
      0.2,
      0.3,
      0.4,
      0.6,
      0.6,
      0.9,
    ])
    const best = tasks[0].taskId
    expect(await user.out(`populi best ${first}`)).toMatch(
      /^LOSS +TASK.*\n *0\.2 +\d+ +narrow-\w+\[2\] +completed +sh train.sh 1\n/,
    )

    const made = await user.out('populi task --made out/best')
    for (const line of [
      `task +${best}`,
      'made .*/out/model-1',
      'command +sh train.sh 1',
      'variables +SEED=7',
      'branch +narrow',
      'node +desk',
      'commit .*uncommitted',
    ])
      expect(made).toMatch(new RegExp(`^${line}`, 'm'))
    expect((await user.type('populi task --made train.sh')).code).toBe(3)

    const difference = await user.out(`populi diff ${first} ${second}`)
    for (const line of [
      '# $SEED: set -> another value',
      '# branch: narrow -> wide',
      '# changed, may hold secrets: .env.local',
      '-WIDTH=2\n+WIDTH=3',
    ])
      expect(difference).toContain(line)
    expect(made + difference).not.toContain('hunter')
    expect(await user.out(`populi diff ${best}`)).toMatch(/# branch: narrow -> main\n.*-WIDTH=2\n\+WIDTH=1/s)
    const restored = `populi files ${best} --inputs --to ../old >&2; populi diff ${first} ${second} | patch -s -d ../old -p1; ls -A ../old; head -1 ../old/train.sh`
    expect(await user.out(restored)).toBe('.env.local\n.gitignore\ntrain.sh\nWIDTH=3')

    const again = await user.does(
      `id=$(populi retry --same-code ${best}); populi wait -q $id; populi files $id --to ../again >&2; cat ../again/out/*`,
    )
    expect(again.out).toBe(await user.out('cat out/best'))
    expect((await user.does(`populi wait $(populi retry --same-code ${best})`)).err).not.toContain(
      'only once',
    )
    const plain = await user.does(`populi wait -q $(populi retry ${best})`)
    expect(plain.err).toContain(`the code has changed since task ${best}: train.sh`)
  },
)

it('inputs that are gone are named, and nothing runs in their place', async () => {
  const user = new UserShell(mesh.get('laptop'))
  const id = await user.out(
    'echo first version > a.py; echo 1 > b.py; populi submit --files --on desk -- cat a.py',
  )
  await user.does(`populi wait -q ${id}; echo 2 > a.py
    rm $(grep -rlx 'first version' ${mesh.get('laptop').dataDir}/files/content)`)
  expect(await user.type(`populi retry --same-code ${id}`)).toMatchObject({
    code: 3,
    out: '',
    err: expect.stringContaining('in the folder: a.py\n'),
  })
  expect(await user.out(`populi diff ${id}`)).toBe('# changed, no longer stored: a.py')
  expect(await user.type(`populi files ${id} --inputs --to ../old`)).toMatchObject({
    code: 3,
    err: expect.stringContaining('no longer has a.py'),
  })
  expect(await user.out('ls ../old')).toBe('b.py')
})

it('best has a column for each value, says its direction, and finds a name beside an artifact', async () => {
  const user = new UserShell(mesh.get('laptop'))
  await user.does(`cat > t.sh <<'E'
printf 'step,loss\\n1,9\\n2,%s\\n' $1 > $POPULI_ARTIFACTS/log.csv
printf 'auroc,n\\n0.%s,5\\n' $2 > $POPULI_ARTIFACTS/result.csv
echo "wobble: $2"
E
populi wait -q $(populi submit --files --on desk --name columns --grid a=nan,1 --grid b=7,8 -- sh t.sh {a} {b})`)
  const { out, err } = await user.does('populi best columns --by auroc')
  expect(out).toMatch(
    /^ *AUROC +TASK +NAME +STATE +a +b +REMARK\n +0\.8 .* 1 +8 +-\n +0\.7 .*\ndiverged .* nan +7 +diverged: loss/,
  )
  expect(err).toContain('sorted by auroc, highest first\n')
  const rank = async (options: string) =>
    JSON.parse(await user.out(`populi best columns --by wobble --json ${options}`))
  const [assumed, highest, reversed] = await Promise.all(['', '--highest', '--reverse'].map(rank))
  expect(
    [assumed, highest, reversed].map(({ direction, isAssumed, tasks }) => [
      direction,
      isAssumed,
      tasks[0].values,
    ]),
  ).toEqual([
    ['lowest', true, { a: '1', b: '7' }],
    ['highest', false, { a: '1', b: '8' }],
    ['highest', true, { a: '1', b: '8' }],
  ])
  expect((await user.type('populi best columns --highest --lowest')).code).toBe(2)
})

it('the dashboard downloads the own result of each member, or names the task that has replaced it', async () => {
  const { dataDir } = mesh.get('laptop')
  const user = new UserShell(mesh.get('laptop'))
  const control = controlClient(dataDir)
  const call = (name: string, body: object) =>
    handleDashboardCall(name, {
      ...{ control, dataDir, body: JSON.stringify(body) },
      ...{ rights: { refusalHere: () => undefined }, browser: { may: ['files'] } },
    } as never)
  const download = async (array: string, member: number) => {
    const taskId = `${Number(array) + member}`
    const { files } = (await call('results', { taskId })) as DashboardApi['results']['gets']
    const [file] = files
    if (file?.refusal) return file.refusal
    return atob(
      ((await call('result', { ...file, taskId, from: 0 })) as DashboardApi['result']['gets']).base64,
    )
  }
  const sweep = async (options: string, script: string) => {
    const id = await user.out(
      `populi submit --files --on desk --keeper here --array 1-3 ${options} -- sh -c '${script}'`,
    )
    await user.does(`populi wait ${id}`)
    return { id, got: await Promise.all([1, 2, 3].map((member) => download(id, member))) }
  }
  // No member ends before all have begun.
  const meet = `touch ${user.folder}/../$POPULI_ARRAY_INDEX; until [ $(ls ${user.folder}/.. | grep -c ^[123]) = 3 ]; do sleep 0.1; done`
  const write = 'printf $POPULI_ARRAY_INDEX >model.bin'
  expect((await sweep('--at-once 3', `${meet}; ${write}`)).got).toEqual(['1', '2', '3'])
  const { id, got } = await sweep('--at-once 1', `${write}; printf x >>model.bin`)
  const replaced = `task ${Number(id) + 3} has replaced it`
  expect(got).toEqual([replaced, replaced, '3x'])
  expect((await sweep('--at-once 1', 'printf 3x >model.bin')).got[2]).toBe('3x')
})

it('diff shows no .envrc, no stored secret and no value of a variable', async () => {
  const user = new UserShell(mesh.get('laptop'))
  const difference = await user.out(`printf hunter-stored | populi secret set IN_CONFIG >&2
    submit() { populi submit --files --on desk --env KEY=hunter-typed-$1 -- true $2; }
    echo export A=hunter-one > .envrc; printf 'token: hunter-stored\\nlr: 1\\n' > config.yaml; echo 1 > code
    one=$(submit 1); populi wait -q $one
    echo export A=hunter-two > .envrc; sed -i s/1/2/ config.yaml code
    other=$(submit 2 hunter-stored); populi wait -q $other
    populi diff $one $other; populi diff $one $other --json; populi diff $one`)
  expect(difference).not.toContain('hunter')
  for (const line of ['# $KEY: set -> another value', 'may hold secrets: .envrc, config.yaml', '-1\n+2'])
    expect(difference).toContain(line)
})

// These stop machines, so they are last.
it('best and --made answer without the worker, and name the keeper when that is off', async () => {
  const user = new UserShell(mesh.get('laptop'))
  const sweep = (keeper: string) =>
    user.out(`id=$(populi submit --files --on desk --keeper ${keeper} --grid n=1,2 -- sh -c 'echo loss {n} | tee ${keeper}-{n}')
      populi wait -q $id; echo $id`)
  const [here, kept] = [await sweep('here'), await sweep('nas')]
  await mesh.get('desk').end('SIGTERM')
  expect(JSON.parse(await user.out(`populi best ${here} ${kept} --json`)).tasks).toHaveLength(4)
  expect(await user.out('populi task --made nas-1')).toContain('echo loss 1')

  await mesh.get('nas').end('SIGTERM')
  const [none, some, json, made] = await Promise.all(
    [`best ${kept}`, `best ${here} ${kept}`, `best ${here} ${kept} --json`, 'task --made nas-1'].map(
      (words) => user.type(`populi ${words}`),
    ),
  )
  const incomplete = { code: 5, err: expect.stringMatching(/the best task is not known.*nas/) }
  expect(none).toMatchObject({ ...incomplete, out: '' })
  expect(some).toMatchObject({ ...incomplete, out: expect.stringMatching(/^LOSS.*\n +1 /) })
  expect([json?.code, JSON.parse(json?.out ?? '').missing]).toEqual([5, [expect.stringContaining('nas')]])
  expect(made).toMatchObject({ code: 5, err: expect.stringMatching(/task \d+ has made .*nas-1.*nas/) })
  const [, hint = ''] = /`(populi files [^`]+)`/.exec(made?.err ?? '') ?? []
  expect((await user.does(hint)).out).toContain('went to')
})
