/** Every kind of task against everything that selects, lists or counts tasks. All are typed on laptop, and wait for a gate. */

import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { controlClient } from '../../bootstrap/testbeds/control-client.ts'
import type { TaskKind } from '../../src/base/index.ts'
import type { TaskView } from '../../src/node/control/index.ts'
import { TestMesh } from '../e2e/support/mesh.ts'
import { UserShell } from '../e2e/support/user-shell.ts'
import { BareAgent } from '../features/mcp/clients.ts'
import { Receiver } from '../features/reactions/support.ts'
import { region, shows, withChromium } from './support/tabs.ts'

/** Where a task shows. Its name is `a-KIND`, unless the row has another. */
interface Row {
  readonly start: string
  readonly name?: string
  readonly shows: string
}

const LISTS = 'tasks mesh top page mcp completion count'
const background = (line: string) => `(${line}) >/dev/null 2>&1 </dev/null &`
const KINDS: Record<TaskKind, Row> = {
  job: {
    start: 'populi submit --name a-job --on attic -- sh -c "$WAIT"',
    shows: `last all ${LISTS} recap rule`,
  },
  shell: {
    start: background(`script -qec 'populi run -t --name a-shell --on attic -- sh -c "$WAIT"' /dev/null`),
    shows: `last ${LISTS} rule`,
  },
  server: {
    start: 'populi submit --name a-server --on attic --restart always -- sleep 1h',
    shows: `last ${LISTS}`,
  },
  connection: { start: background('populi ssh attic "$WAIT"'), name: 'ssh', shows: '' },
  exec: {
    start: background(
      'ln -s /bin/sh "$GATE-dir/a-exec"; populi exec a-server -- "$GATE-dir/a-exec" -c "$WAIT"',
    ),
    shows: `${LISTS} rule`,
  },
  scheduled: {
    start:
      'populi schedule add a-scheduled --cron @yearly --on laptop -- sh -c "$WAIT"; populi schedule run a-scheduled',
    shows: `${LISTS} recap rule`,
  },
  reaction: { start: 'populi run --name trigger --on laptop -- true', shows: `all ${LISTS} recap rule` },
  model: {
    start: background(`curl -s --noproxy '*' "$MODELS/chat/completions" --json '{"model":"a-model"}'`),
    shows: `${LISTS} rule`,
  },
  self_test: {
    start: 'populi submit --name a-self_test --env POPULI_SELF_TEST=1 --on attic -- sh -c "$WAIT"',
    shows: '',
  },
}
const ROWS = Object.entries(KINDS).map(([kind, row]) => ({ kind, name: `a-${kind}`, ...row }))
const kindsWith = (place: string) =>
  ROWS.filter((row) => row.shows.split(' ').includes(place)).map(({ kind }) => kind)
const kindsIn = (text: string) =>
  ROWS.filter(({ name }) => new RegExp(`\\b${name}\\b`).test(text)).map(({ kind }) => kind)

const tab = withChromium()
const phone = new Receiver()
let mesh: TestMesh
let user: UserShell

const list = async (words = ''): Promise<TaskView[]> =>
  JSON.parse(await user.out(`populi tasks --json ${words}`))

beforeAll(async () => {
  mesh = await TestMesh.form(['attic', 'laptop'], {
    POPULI_LEASE_TTL_MS: '120000',
    POPULI_MODELS_LISTEN: '0',
    POPULI_MODELS_SERVERS: '',
  })
  const [laptop, GATE] = [mesh.get('laptop'), join(mesh.folder, 'gate')]
  const WAIT = `until [ -e ${GATE} ]; do sleep 0.2; done; exit 3`
  const command = JSON.stringify(['sh', '-c', WAIT, '$PORT'])
  await writeFile(
    join(laptop.dataDir, 'populi.toml'),
    `[[notify]]\nname = "phone"\ntype = "webhook"\nurl = "${await phone.listen()}"
[[reaction]]\nname = "ends"\non = ["task:completed", "task:failed"]\ndo.notify = "phone"
[[reaction]]\nname = "a-reaction"\non = "task:completed"\ntask = "trigger"\ndo.run = ${command}
[models.start.a-model]\ncommand = ${command}\ngpus = 0\n`,
  )
  await laptop.cli(['reload'])
  await laptop.cli(['models', 'on'])
  const MODELS = /http:\S+\/v1/.exec(await laptop.cli(['models']))?.[0] ?? ''
  user = new UserShell(laptop, { GATE, WAIT, MODELS })
  await user.does('mkdir "$GATE-dir"')
})

afterAll(async () => {
  await mesh?.end()
  phone.close()
})

test('2 machines: `last` means only what the user has started as his work', async () => {
  const meant: string[] = []
  for (const { kind, start } of ROWS) {
    await user.does(start)
    await expect.poll(async () => (await list('--state running')).map((one) => one.kind)).toContain(kind)
    if (JSON.parse(await user.out('populi task last --json')).kind === kind) meant.push(kind)
  }
  expect(meant).toEqual(kindsWith('last'))
})

test('lists and counts have the listed kinds, and a request or JSON has all', async () => {
  const attic = mesh.get('attic')
  expect(kindsIn(await user.out('populi tasks'))).toEqual(kindsWith('tasks'))
  expect(kindsIn(await attic.cli(['tasks', '--mesh']))).toEqual(kindsWith('mesh'))
  expect(kindsIn(await attic.cli(['top']))).toEqual(kindsWith('top'))
  expect(
    kindsIn(await user.out(`populi __complete -- "populi --data-dir ${mesh.get('laptop').dataDir} logs "`)),
  ).toEqual(kindsWith('completion'))
  expect(await user.out('populi status')).toContain(`${kindsWith('count').length} unfinished`)
  for (const words of ['--all', '--json', '--mesh --json'])
    expect(kindsIn(await user.out(`populi tasks ${words}`))).toEqual(Object.keys(KINDS))
  expect(await user.out('populi tasks ssh')).toMatch(/running .* ssh: connection$/)
  expect((await controlClient(mesh.get('laptop').dataDir).status()).unfinishedTasks).toBe(ROWS.length)

  const agent = await BareAgent.of(mesh.get('laptop').start(['mcp'], user.folder))
  expect(kindsIn(JSON.stringify(await agent.call('tasks')))).toEqual(kindsWith('mcp'))
  await agent.end()

  const page = await tab((await attic.cli(['dashboard', '--link', '--port', '0'])).trim())
  await shows(page, 'a-model')
  expect(kindsIn(await page.locator('body').innerText())).toEqual(kindsWith('page'))
  await page.getByRole('link', { name: 'Tasks', exact: true }).click()
  await shows(region(page, 'All tasks'), 'a-job')
  expect(kindsIn(await region(page, 'All tasks').innerText())).toEqual(kindsWith('page'))
})

test('--all, the recap and rules take their kinds', async () => {
  const asked = await user.type(`echo n | script -qec 'populi cancel --all' /dev/null`)
  expect(kindsIn(asked.out.replace(/.*left out.*/, ''))).toEqual(kindsWith('all'))
  expect(kindsIn(/left out.*/.exec(asked.out)?.[0] ?? '')).toEqual(['shell', 'server'])
  await user.does('touch "$GATE"')
  expect((await user.type('populi wait --all')).code).not.toBe(2)
  await expect.poll(async () => (await list('--state running')).map(({ kind }) => kind)).toEqual(['server'])
  expect(kindsIn(await user.out('populi status --since 1h'))).toEqual(kindsWith('recap'))
  const status = () => user.out(`NO_COLOR=1 script -qec 'populi status' /dev/null`)
  expect(await status()).toContain('a-job on attic')
  expect(await status()).not.toContain('Tasks since')
  await user.does('populi wait $(populi submit --name final --on attic -- true)')
  expect(await status()).toMatch(/since the last status.*\s+completed +1 task: final\s+node/)
  const told = () => phone.posts.map(({ body }) => body.text).join('\n')
  await expect.poll(told).toContain('final')
  expect(kindsIn(told())).toEqual(kindsWith('rule'))
})

test.each(['here', 'attic'])(
  'with the keeper %s, a cancel downloads the edits of a connection, and keeps the files of a job',
  async (keeper) => {
    for (const name of ['dev', 'train']) {
      await user.does(
        `populi submit --name ${name} --files --on attic --keeper ${keeper} -- sh -c 'echo >${name}-${keeper}; echo up; exec sleep 1h'`,
      )
      await user.until(`populi logs ${name}`, 'up')
    }
    await user.does(`populi ssh dev 'echo ${keeper} >edited'; populi cancel dev train`)
    expect(await user.out(`cat edited; ls *-${keeper}`)).toBe(`${keeper}\ndev-${keeper}`)
  },
)

test('a task keeps the edits of a connection over a reboot, and the files of a lost attempt are no conflict', async () => {
  for (const name of ['dev', 'train']) {
    await user.does(
      `echo old >${name}.py; populi submit --name ${name} --files --on attic --keeper here --retries 1 -- sh -c 'test ${name} = dev -o -e $0 || { touch $0; echo new >train.py; }; echo up; exec sleep 1h' "$GATE-dir/ran"`,
    )
    await user.until(`populi logs ${name}`, 'up')
  }
  await user.does(`populi ssh dev 'echo edited >dev.py'`)
  await mesh.get('attic').end('SIGTERM')
  await mesh.get('attic').up()
  for (const name of ['dev', 'train']) await user.until(`populi task ${name}`, /^starts +2$/m)
  await user.does('populi cancel dev train')
  const fetched = await user.type('populi files train --get --attempt 1')
  expect([await user.out('cat dev*.py train*.py'), fetched.err]).toEqual(['edited\nnew', ''])
})
