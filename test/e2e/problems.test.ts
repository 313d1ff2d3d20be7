/** Two real nodes with things that are wrong. Every view has to tell the same, and the true cause. */
import { execFileSync } from 'node:child_process'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { CLI } from '../../bootstrap/testbeds/demo-node.ts'
import { TestMesh } from './support/mesh.ts'

let mesh: TestMesh

beforeAll(async () => {
  mesh = await TestMesh.form(['desk', 'attic'], { TZ: 'Asia/Kolkata' })
})

afterAll(() => mesh.end())

/** The exit code and all that was printed. */
async function typed(line: string, { at = 'desk', input = '' } = {}): Promise<string> {
  const { out, err, code } = await mesh.get(at).call(line.split(' '), input)
  return `${code} ${err}${out}`
}

const facade = async (): Promise<string> => (await mesh.status('desk')).facadeUrls[0] ?? ''
const metrics = async (): Promise<string> => (await fetch(`${await facade()}/metrics`)).text()

it('doctor, status, top and the metrics show the same problems, each with the command that ends it', async () => {
  expect(await metrics()).toMatch(/^populi_problems\S* 0$/m)
  await typed('schedule add photos --cron @yearly -- false')
  await typed('schedule run -f photos')
  await expect.poll(() => typed('admin quarantine attic')).toContain('attic has confirmed the order')
  await typed('rollout start --session nightly')
  await expect.poll(metrics).toMatch(/^populi_problem\{.*schedule="photos".* 1$/m)
  expect(await metrics()).toMatch(/^populi_problems\S* 3$/m)
  const views = await Promise.all(['doctor', 'status', 'top --once'].map((line) => typed(line)))
  expect(views[0]).toMatch(/^1 /)
  for (const view of views)
    for (const command of ['admin quarantine attic --off', 'rollout end', 'schedule show photos'])
      expect(view.replace(/\s+/g, ' ')).toContain(`\`populi ${command}\``)
  for (const line of ['admin quarantine attic --off', 'rollout end', 'schedule pause photos'])
    await typed(line)
  await expect.poll(metrics).toMatch(/^populi_problems\S* 0$/m)
})

it('a switch that is off is named at both ends, and the table says what holds', async () => {
  expect(await typed('switch')).toMatch(/^remote +on +this machine may use other machines/m)
  await typed('rollout back')
  expect(await typed('run --on attic -- true')).toContain('`populi switch remote on`')
  await expect.poll(() => typed('run --on desk -- true', { at: 'attic' })).toContain('`populi switch` there')
  await typed('switch remote on')
  await typed('switch mesh off', { at: 'attic' })
  expect(await typed('doctor', { at: 'attic' })).toMatch(
    /^1 (?!.*firewall).*switch `mesh` of this machine is off/s,
  )
  await typed('switch mesh on', { at: 'attic' })
  await expect.poll(() => typed('run --on attic -- true')).toMatch(/^0 /)
})

it('a run that a drain has ended is not shown as running', async () => {
  await typed('schedule add backup --cron @yearly --on attic -- sleep 600')
  await typed('schedule run backup')
  await expect.poll(() => typed('schedule show backup')).toMatch(/attic +running/)
  // A deadline that has passed before the node hears of it is refused.
  await expect.poll(() => typed('drain attic --deadline 1s --wait')).toMatch(/^1 /)
  await expect.poll(() => typed('schedule show backup')).toMatch(/in maintenance.*attic +waiting/s)
  await typed('schedule cancel backup')
  await typed('admin maintenance attic --off')
})

it('submit says that it passes no input, and that a task will never start', async () => {
  const answer = await typed('submit --on desk -- false', { input: 'print(1)\n' })
  expect(answer).toContain('gets no standard input')
  const id = /^\d+$/m.exec(answer)?.[0]
  await typed(`wait ${id}`)
  expect(await typed(`submit --after afterok:${id} -- true`)).toContain(
    `task ${id} has failed, so this one is cancelled`,
  )
})

it('up refuses another name, and says that the node is up', async () => {
  expect(await typed('up --node-id other')).toMatch(/^4 .*as desk.*--new-key --node-id other/s)
  expect(await typed('up')).toMatch(/^5 .*desk is already up/s)
})

it('help and --json may come first', async () => {
  expect(await typed('help schedule add')).toContain('Usage: populi schedule add')
  expect(await typed('--json nodes')).toMatch(/^0 \[\{/)
})

it('the audit log names the task that has typed a command, in local time', async () => {
  const populi = `${process.execPath} ${CLI} --data-dir ${mesh.get('desk').dataDir}`
  const answer = await typed(`run --on desk -- ${populi} invite --role submitter`, { at: 'attic' })
  expect(answer).toContain('It will be a guest')
  expect(await typed('audit')).toMatch(/ \+05:30 +task \d+ of attic +invite\.create/)
  expect(await typed('events')).toMatch(/^\S+\+05:30 /m)
})

it.runIf(process.getuid?.() === 0)(
  'without a token, another account of the machine gets no older route',
  async () => {
    const args = [
      '-s',
      '-o',
      '/dev/null',
      '-w',
      '%{http_code}',
      '--noproxy',
      '*',
      `${await facade()}/v1/populi/nodes`,
    ]
    const statusFor = (uid: number) => execFileSync('curl', args, { uid, cwd: '/', encoding: 'utf8' })
    expect([statusFor(0), statusFor(65_534)]).toEqual(['200', '403'])
  },
)

it('an order that reaches nobody says so, and an expulsion names the schedules that stop', async () => {
  await typed('schedule add mail --cron @yearly --on attic -- true', { at: 'attic' })
  await mesh.get('attic').end('SIGKILL')
  expect(await typed('admin quarantine attic')).toMatch(/For this machine only.*attic has not heard it/s)
  expect(await typed('expel attic --yes')).toContain('`populi schedule adopt mail`')
  expect(await typed('schedule adopt mail --yes')).toContain('runs only on attic')
  expect(await typed('doctor')).toMatch(
    /^1 .*schedule mail does not run, because its author attic has left/is,
  )
})
