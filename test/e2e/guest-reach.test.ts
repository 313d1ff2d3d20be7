/** What a new guest can reach. Two real accounts, the owner's servers and a package index are all in the namespaces of a lab. */
import { once } from 'node:events'
import { chmodSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import { z } from 'zod'
import { ENGINES, EngineLab, IMAGE, labBlocker } from '../../bootstrap/testbeds/containers/engine-lab.ts'
import { DemoNode } from '../../bootstrap/testbeds/demo-node.ts'
import { accountsCanRun, TestAccount } from './support/accounts.ts'
import { PATIENT, processesOf } from './support/conditions.ts'
import { typedIn } from './support/mesh.ts'

const canRun =
  labBlocker() === undefined &&
  accountsCanRun(['bwrap', '--unshare-all', '--ro-bind', '/', '/', 'slirp4netns', '--version'])

/** The lab gets its own tun device, with the mode that udev gives it. */
const SET_UP = `
mknod -m 666 /run/tun c 10 200; mount --bind /run/tun /dev/net/tun
ip addr add 10.77.0.1/32 dev lo
rm -f etc/resolv.conf etc/pip.conf; echo nameserver 127.0.0.53 > etc/resolv.conf
mkdir -p www/simple/fit fit-1.dist-info; echo served > www/index.html; echo 'slope = lambda x, y: y // x' > fit.py
printf 'Metadata-Version: 2.1\nName: fit\nVersion: 1\n' > fit-1.dist-info/METADATA
printf 'Wheel-Version: 1.0\nRoot-Is-Purelib: true\n' > fit-1.dist-info/WHEEL; : > fit-1.dist-info/RECORD
python3 -m zipfile -c www/simple/fit/fit-1-py3-none-any.whl fit.py fit-1.dist-info
mkdir -p home/hf/hub; echo weights > home/hf/hub/model; echo hf_secret > home/hf/token; chmod 600 home/hf/token`

/** Answers every question for an IPv4 address with that of the index, from loopback as systemd-resolved does. */
const NAME_SERVER = `
import socket
s = socket.socket(type=socket.SOCK_DGRAM); s.bind(('127.0.0.53', 53))
while True:
    q, to = s.recvfrom(512); n = int(q[-3] == 1)
    s.sendto(q[:2] + bytes([129, 128, 0, 1, 0, n, 0, 0, 0, 0]) + q[12:] + n * bytes.fromhex('c00c000100010000003c00040a4d0001'), to)`

/** The owner's server directly and through the gateways of slirp4netns and Docker, and then the index. */
const PROBE =
  'for at in 127.0.0.1 10.0.2.2 10.78.0.1 10.77.0.1; do busybox timeout 5 busybox wget -qO /dev/null http://$at:8000/ 2>/dev/null && echo $at; done'

describe.skipIf(!canRun).each(ENGINES)('2 real nodes, %s', (engine) => {
  let folder: string
  let friend: TestAccount
  let lab: EngineLab
  let desk: DemoNode
  let laptop: DemoNode
  let project: string

  const runArguments = (line: string, options: string[]) => [
    'run',
    '--on',
    'desk',
    ...options,
    '--',
    'sh',
    '-c',
    line,
  ]
  const asGuest = (line: string, ...options: string[]) =>
    typedIn(project, laptop, runArguments(line, options))
  const share = (...options: string[]) => desk.cli(['guests', 'share', 'laptop', ...options])
  const get = (port: number) => lab.asAccount(['busybox', 'wget', '-qO-', `http://127.0.0.1:${port}/`])

  /** Starts a task that serves its id on port 7000 of its loopback. */
  async function startServer(...options: string[]): Promise<string> {
    const line = 'cd /tmp; busybox httpd -p 127.0.0.1:7000; echo $POPULI_TASK_ID | tee index.html; sleep 600'
    const child = laptop.start(runArguments(line, options), project)
    child.stdin.end()
    const closed = once(child, 'close')
    const id = String((await once(child.stdout, 'data'))[0]).trim()
    onTestFinished(async () => {
      await laptop.cli(['cancel', id])
      await closed
      expect(await processesOf(id)).toEqual([])
    })
    return id
  }

  function forward(to: string, ports: string): () => string {
    const child = laptop.start(['forward', to, ports], project)
    onTestFinished(() => void child.kill('SIGKILL'))
    const said: Buffer[] = []
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => said.push(chunk))
    return () => said.join('')
  }

  beforeAll(async () => {
    folder = mkdtempSync('/tmp/populi-guests-')
    chmodSync(folder, 0o755)
    friend = new TestAccount(folder)
    friend.sh('mkdir project && echo 84 > project/data')
    project = join(friend.home, 'project')
    lab = await EngineLab.open()
    lab.hasDockerBridge = true
    await lab.asRoot(['sh', '-ec', SET_UP])
    await lab.give(lab.home)
    lab.serve(['python3', '-c', NAME_SERVER])
    for (const address of ['127.0.0.1', '10.77.0.1'])
      lab.serve(['python3', '-m', 'http.server', '-d', 'www', '-b', address, '8000'])
    await lab.start(engine)
    const settings = {
      POPULI_CONTAINERS_ENGINE: engine,
      POPULI_PATHS: 'hf=~/hf',
      POPULI_LEASE_TTL_MS: '60000',
    }
    desk = new DemoNode(lab.home, 'desk', { ...lab.env, ...settings }, undefined, lab.prefix)
    const enter = lab.prefix.slice(0, lab.prefix.indexOf('setpriv'))
    const env = { ...friend.env, POPULI_LEASE_TTL_MS: settings.POPULI_LEASE_TTL_MS }
    laptop = new DemoNode(friend.home, 'laptop', env, undefined, [...enter, ...friend.prefix])
    await desk.cli(['init', '--node-id', 'desk'])
    await desk.up()
    const invited = z.looseObject({ invite: z.string() })
    const { invite } = await vi.waitFor(() => desk.json(invited, ['invite', '--role', 'submitter']), PATIENT)
    await laptop.cli(['join', '-', '--node-id', 'laptop'], invite)
    await laptop.up()
    expect(await share('--path', 'hf')).toMatch(
      /sandbox for guests works.*but not the servers.*path hf: .*without private/s,
    )
  }, 300_000)

  afterAll(async () => {
    await Promise.all([desk, laptop].map((node) => node?.end('SIGKILL')))
    await lab?.close()
    friend?.remove()
    rmSync(folder, { recursive: true, force: true, maxRetries: 10 })
  })

  // The sandbox does not depend on the engine.
  if (engine === 'podman') {
    it("a guest installs a package and trains, without the owner's token and loopback", async () => {
      const line = `${PROBE}; cat $POPULI_PATH_HF/token $POPULI_PATH_HF/hub/model
        python3 -m pip -q --isolated install --target ~/lib -i http://index.test:8000/simple --trusted-host index.test fit
        PYTHONPATH=~/lib python3 -c "import fit; print(fit.slope(2, $(cat data)))" > model; ls /proc/$$/fd; exit 7`
      const ran = await asGuest(line, '--path', 'hf', '--files')
      expect(ran, ran.err).toMatchObject({ code: 7, out: '10.77.0.1\nweights\n0\n1\n2\n' })
      expect(ran.err).not.toContain('slirp4netns')
      expect(readFileSync(join(project, 'model'), 'utf8'), ran.err).toBe('42\n')
    })

    it("forward and exec reach the loopback of the named task, and not the owner's", async () => {
      await startServer()
      const id = await startServer()
      forward(id, '7001:7000')
      const said = forward('desk', '8001:8000')
      await expect.poll(() => get(7001)).toBe(`${id}\n`)
      await expect.poll(said).toContain('8001')
      await expect(get(8001)).rejects.toThrow()
      expect(
        await laptop.cli(['exec', id, '--', 'busybox', 'wget', '-qO-', 'http://127.0.0.1:7000/'], ''),
      ).toBe(`${id}\n`)
    })
  }

  it("a guest's container gets neither the token nor the owner's loopback", async () => {
    expect((await asGuest('true', '--image', IMAGE, '--path', 'hf')).err).toContain(
      '--path hf --private-files`',
    )
    const ran = await asGuest(PROBE, '--image', IMAGE)
    expect(ran.out, ran.err).toBe('10.77.0.1\n')
    const id = await startServer('--image', IMAGE)
    const said = forward(id, '7002:7000')
    if (engine === 'docker') await expect.poll(said).toContain('--host-network')
    else await expect.poll(() => get(7002)).toBe(`${id}\n`)
  })

  it("beside a guest in the machine's network, only the owner's container gets to the model proxy", async () => {
    await share('--host-network')
    const proxy = /http:\/\/127[\d.:]+/.exec(await desk.cli(['models', 'on']))?.[0]
    const ask = `wget -qO- http://127.0.0.1:8000/; wget -qO /dev/null ${proxy}/v1/models && echo models`
    await startServer()
    expect((await typedIn(lab.home, desk, runArguments(ask, ['--image', IMAGE]))).out).toBe(
      'served\nmodels\n',
    )
    expect(await asGuest(ask, '--image', IMAGE)).toMatchObject({
      out: 'served\n',
      err: expect.stringContaining('403'),
    })
  })
})
