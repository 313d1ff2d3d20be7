/** `populi ssh` between two plain accounts in two network namespaces. The oracle is a real `sshd` of the same account. */
import { execFile, spawn } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { chmodSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import { z } from 'zod'
import { CLI, DemoNode } from '../../bootstrap/testbeds/demo-node.ts'
import { formMesh } from '../../bootstrap/testbeds/form-mesh.ts'
import { MiB } from '../../src/base/index.ts'
import { FakeDriver } from '../gpu/fake-nvml/fake-driver.ts'
import { TestAccount } from './support/accounts.ts'
import { PATIENT } from './support/conditions.ts'
import { blocker, NetworkLab } from './support/network-lab.ts'

const reason = process.env['CI'] === 'true' ? undefined : blocker()
if (reason !== undefined) process.stderr.write(`the tests of populi ssh are skipped: ${reason}\n`)

const GUIDE = readFileSync(new URL('../../docs/guides/ssh.md', import.meta.url), 'utf8')

/** `$H` is the host. Each line prints what the other end has got. */
const HABITS = String.raw`
rm -rf work; mkdir -p 'work/My Photos'; cd work; ssh $H 'rm -rf copy repo.git up site'
get() { until curl -sf --noproxy '' "$@"; do sleep 0.1; done; }
ssh $H 'pwd; id -un; echo error >&2; exit 7' 2>&1 | sort; ssh $H 'exit 7' || echo "code $?"
seq 300000 >'My Photos/a b'; rsync -a ./ $H:copy/; rsync -a "$H:copy/My Photos/" back; cksum <'back/a b'
git init -qb main; git -c user.name=a -c user.email=a@b commit -qm first --allow-empty
ssh $H git init -q --bare repo.git; git push -q $H:repo.git main; ssh $H git -C repo.git log --format=%s main
echo 'put back/a* up' | sftp -qb - $H >/dev/null; scp -q $H:up down; cksum <down
ssh -tt $H 'tty | cut -c1-8' </dev/null 2>/dev/null
ssh-agent sh -c 'ssh-add -q ~/key; ssh -A $0 ssh-add -l; ssh $0 "echo agent: \${SSH_AUTH_SOCK-none}"' $H
ssh $H 'mkdir site; echo there >site/page; cd site; nohup /usr/bin/python3 -m http.server -b 127.0.0.1 8001 >/dev/null 2>&1 </dev/null & echo $! >pid'
echo here >page; /usr/bin/python3 -m http.server -b 127.0.0.1 8002 >/dev/null 2>&1 & own=$!
ssh -qfNM -S shared -L 8003:127.0.0.1:8001 -R 8004:127.0.0.1:8002 -D 8005 $H >/dev/null 2>&1
get http://127.0.0.1:8003/page; get -x socks5://127.0.0.1:8005 http://127.0.0.1:8001/page; get http://127.0.0.1:8002/page
ssh -S shared -o ProxyCommand=false $H 'curl -s http://127.0.0.1:8004/page'
ssh -qS shared -O exit $H; kill $own; ssh $H 'kill $(cat site/pid) && echo the server was still there'`

/** Each host starts the servers of tmux and screen, and gets the start of VS Code's script. The last line finds its server again. */
const SERVERS = String.raw`
gpu='tmux run "echo \"<\$(printf %.3s \$CUDA_VISIBLE_DEVICES)>\" >~/seen"; cat ~/seen'
for host in desk dev; do
  ssh $host.populi "tmux new -d; $gpu; screen -dmS one; until screen -ls | grep -c '[.]one'; do :; done | tail -1"
  printf '%s\n' 'VSCODE_AGENT_FOLDER="$HOME/.vscode-server"' 'echo $VSCODE_AGENT_FOLDER' | ssh -T $host.populi sh
done
ssh dev.populi "$gpu"`

describe.skipIf(reason !== undefined)('a laptop and a desk with accounts of their own', () => {
  let lab: NetworkLab
  let anna: TestAccount
  let service: TestAccount
  let laptop: DemoNode
  let desk: DemoNode

  /** `sshd` gives a terminal to the group `tty`, which a plain account cannot do. Distributions mount `devpts` so that it need not. */
  const atDesk = () => [
    ...lab.prefix('desk'),
    ...['sh', '-c', 'mount -t devpts -o gid=5,mode=620 devpts /dev/pts && exec "$@"', 'sh'],
    ...service.prefix,
  ]
  const atLaptop = (line: string) => [...lab.prefix('nas'), ...anna.prefix, 'sh', '-ec', line]
  const options = () => ({
    cwd: anna.home,
    env: { ...anna.env, PATH: `${anna.home}/bin:/usr/bin:/bin`, POPULI_DATA_DIR: laptop.dataDir },
  })
  function sh(line: string): Promise<{ code: number; out: string; err: string }> {
    const [program = '', ...args] = atLaptop(line)
    return new Promise((resolve) => {
      execFile(program, args, options(), (failure, out, err) =>
        resolve({ code: Number(failure?.code ?? 0), out, err }),
      ).stdin?.end()
    })
  }
  function converse(line: string) {
    const [program = '', ...args] = atLaptop(line)
    const child = spawn(program, args, options())
    const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]()
    onTestFinished(() => void child.kill())
    const echo = async (text: string) => {
      child.stdin.write(`${text}\n`)
      return (await lines.next()).value
    }
    return { echo, ended: once(child, 'exit') }
  }
  const inDesk = (...argv: string[]) =>
    once(spawn('nsenter', ['--mount', `--target=${desk.pid}`, ...argv]), 'exit')
  const states = async () =>
    new Set(
      (await laptop.json(z.array(z.looseObject({ state: z.string() })), ['tasks'])).map(({ state }) => state),
    )
  const startRealServer = () => {
    service.sh(`[ -e host ] || ssh-keygen -qt ed25519 -N '' -f host`)
    const [program = '', ...args] = [...atDesk(), '/usr/sbin/sshd', '-D']
    const settings = [
      'Port 2222',
      `AuthorizedKeysFile ${lab.folder}/key.pub`,
      'StrictModes no',
      'PidFile none',
      'Subsystem sftp /usr/lib/openssh/sftp-server',
    ]
    const server = spawn(program, [
      ...args,
      '-f/dev/null',
      `-h${service.home}/host`,
      ...settings.map((one) => `-o${one}`),
    ])
    onTestFinished(() => void server.kill())
    return vi.waitFor(async () => expect(await sh('ssh real true')).toMatchObject({ code: 0 }), PATIENT)
  }

  beforeAll(async () => {
    lab = await NetworkLab.make()
    chmodSync(lab.folder, 0o755)
    ;[anna, service] = [new TestAccount(lab.folder), new TestAccount(lab.folder)]
    const fake = FakeDriver.buildIn(lab.folder)
    fake.keepsCalls = false
    const env = {
      POPULI_PEER_HOST: '0.0.0.0',
      POPULI_FACADE_HOST: '0.0.0.0',
      POPULI_FACADE_LEGACY: 'false',
      POPULI_LEASE_TTL_MS: '120000',
      VOX_ORCHESTRATOR_MESH_REMOTE_EXECUTE_EXPERIMENTAL: '',
      VOX_ORCHESTRATOR_MESH_REMOTE_LEASE_GATING_ENABLED: '',
    }
    const gpu = { POPULI_NVML_LIBRARY: fake.library, FAKE_NVML_SCENARIO: fake.scenario }
    desk = new DemoNode(service.home, 'desk', { ...env, ...gpu, ...service.env }, undefined, atDesk())
    laptop = new DemoNode(anna.home, 'laptop', { ...env, ...anna.env }, undefined, [
      ...lab.prefix('nas'),
      ...anna.prefix,
    ])
    fake.set([])
    await formMesh(desk, [laptop], () => undefined)
    for (const node of [desk, laptop]) await node.cli(['lend', 'on'])
    anna.sh(`mkdir bin; ssh-keygen -qt ed25519 -N '' -f key; ssh-keygen -lf key >fingerprint
      printf '#!/bin/sh\\nexec %s %s "$@"\\n' ${process.execPath} ${CLI} >bin/populi; chmod +x bin/populi`)
    writeFileSync(join(lab.folder, 'key.pub'), readFileSync(join(anna.home, 'key.pub')))
    await vi.waitFor(async () => expect(await sh('populi ssh desk true')).toMatchObject({ code: 0 }), PATIENT)
    await sh(`echo y | script -qec 'populi ssh --config' /dev/null
      printf 'Host real\\n HostName 10.99.0.1\\n Port 2222\\n User ${service.name}\\n IdentityFile ~/key\\n StrictHostKeyChecking no\\n LogLevel ERROR\\n' >>.ssh/config`)
  })

  afterAll(async () => {
    await Promise.all([desk, laptop].map((node) => node?.end('SIGKILL')))
    for (const account of [anna, service]) account?.remove()
    await lab?.end()
  })

  it('rsync, git, sftp, agents, forwards, shared connections and a server in the background give what a real sshd gives', async () => {
    const ours = await sh(`H=desk.populi${HABITS}`)
    await expect.poll(states).toEqual(new Set(['completed']))
    await startRealServer()
    const real = await sh(`H=real${HABITS}`)
    expect(real).toMatchObject({
      code: 0,
      out: expect.stringContaining('there\nthere\nhere\nhere\nthe server was still there\n'),
    })
    expect(ours).toEqual(real)
  })

  it('the configuration serves a later machine with another account, and replaces or overrules earlier lines', async () => {
    const user = 'ssh -TG desk.populi | grep "^user "'
    const { out, err } = await sh(`cp .ssh/config before; trap 'cp before .ssh/config' EXIT
      populi ssh --config >>.ssh/config; cmp before .ssh/config
      printf '# b\\374ro\\n' >latin; cp latin .ssh/config; populi ssh --config >>.ssh/config; tail -n1 .ssh/config | cmp latin
      populi ssh --config | sed 's/User .*/User other/' >lines; rm -r ${laptop.dataDir}/ssh/accounts; ssh -F lines desk.populi id -un
      sed "/Include/d; s/ '%r@%h'//" lines >.ssh/config; ssh -l ${service.name} desk.populi echo lines of 0.5
      populi ssh --config >>.ssh/config; ${user}
      { echo 'User mine'; cat lines; } >.ssh/config; populi ssh --config >>.ssh/config; ${user}; ssh -TG elsewhere | grep '^user '`)
    const own = `user ${service.name}\n`
    expect([out, err]).toEqual([`${service.name}\nlines of 0.5\n${own}${own}user mine\n`, ''])
  })

  it('beside a project file, rsync and tar put a backup on the machine, with its spaces', async () => {
    const { out, err } =
      await sh(`mkdir -p 'project/My Photos'; cd project; echo 'files = true' >populi.project.toml; echo 1 >'My Photos/a'
      rsync -a -e 'populi ssh' ./ 'desk:My Backup/'; tar c 'My Photos' | populi ssh -o BatchMode=yes -T desk tar x; ls`)
    expect([out, err]).toEqual(['My Photos\npopuli.project.toml\n', ''])
    expect(service.sh(`cat 'My Backup/My Photos/a' 'My Photos/a'`)).toBe('1\n1\n')
  })

  it("a task's name is a host with its GPU, variables and folder, and a machine has no GPU", async () => {
    const submitted = await sh(
      'mkdir thesis; cd thesis; echo 42 >data; TOKEN=hidden-value populi submit --keeper here --name dev --on desk --gpus 1 --same-path --env TOKEN -- sleep 1h',
    )
    expect(submitted.code, submitted.err).toBe(0)
    onTestFinished(async () => void (await sh('populi cancel dev')))
    const line = `'cat data; echo $TOKEN \${CUDA_VISIBLE_DEVICES%%-*}'`
    await expect
      .poll(() => sh(`populi ssh dev ${line}`), PATIENT)
      .toEqual({ code: 0, out: '42\nhidden-value GPU\n', err: '' })
    const copied = await sh(
      `scp dev.populi:data fetched; scp fetched 'dev.populi:~/z'; ssh -tt dev.populi 'tty; pwd' 2>/dev/null`,
    )
    expect(copied.out, copied.err).toMatch(new RegExp(`^/dev/pts/\\d+\r\n${anna.home}/thesis\r\n$`))
    expect(service.sh('cat z')).toBe('42\n')
    onTestFinished(async () => void (await sh(`ssh desk.populi 'tmux kill-server; screen -X quit'`)))
    const servers = await sh(SERVERS)
    const [ofMachine, ofTask] = [`${service.home}/.vscode-server`, `${service.home}/.vscode-server/tasks/dev`]
    expect(servers.out, servers.err).toBe(`<>\n1\n${ofMachine}\n<GPU>\n1\n${ofTask}\n<GPU>\n`)
    expect(await sh(`populi ssh desk 'echo "<$CUDA_VISIBLE_DEVICES>"'`)).toMatchObject({ out: '<>\n' })
  })

  it('a wrong host or user is named with what helps, and another host key is refused', async () => {
    expect(await sh('populi ssh attic')).toMatchObject({
      code: 3,
      err: expect.stringContaining('no machine or task "attic"'),
    })
    expect(await sh('ssh root@desk.populi')).toMatchObject({
      code: 255,
      err: expect.stringContaining(`use ${service.name}@desk.populi`),
    })
    const wrong = await sh(
      'echo "desk.populi $(cat key.pub)" >other; populi ssh -o UserKnownHostsFile=other desk true',
    )
    expect(wrong).toMatchObject({ code: 255, err: expect.stringContaining('Host key verification failed') })
  })

  it('a missing ssh or sshd gives the command that installs it', async () => {
    const without = await sh('mkdir few; ln -s /bin/sh few; PATH=$PWD/few ~/bin/populi ssh desk')
    expect(without).toMatchObject({ code: 127, err: expect.stringContaining('apt install openssh-client') })
    await inDesk('mount', '-t', 'tmpfs', 'tmpfs', '/usr/sbin')
    onTestFinished(async () => void (await inDesk('umount', '/usr/sbin')))
    expect(await sh('populi ssh desk')).toMatchObject({
      code: 255,
      err: expect.stringContaining('apt install openssh-server'),
    })
  })

  it('where a plain account cannot have a terminal of sshd, the error has the command that fixes it', async () => {
    await inDesk('mount', '--options-mode=ignore', '-o', 'remount,mode=600', '/dev/pts')
    const { code, err } = await sh('ssh -tt desk.populi tty')
    const [, cure = ''] = /`sudo ([^`]*)`/.exec(err) ?? []
    await inDesk('sh', '-c', cure)
    expect(code, err).toBe(255)
    expect(await sh('ssh -tt desk.populi tty'), err).toMatchObject({ code: 0 })
  })

  it("the guide's deploy key reaches a private repository", async () => {
    await startRealServer()
    const [, recipe = ''] = /```sh\n(DEPLOY_KEY[^`]*)```/.exec(GUIDE) ?? []
    const fetch = 'ssh -p 2222 -o StrictHostKeyChecking=no 127.0.0.1 echo inside'
    const submit = recipe.replace('submit', 'submit --keeper here --on desk').replace('uv sync', fetch)
    const { out, err } = await sh(
      `mkdir app; cd app; cp ~/key deploy-key; id=$(${submit}); populi wait $id >/dev/null; populi logs $id`,
    )
    expect(out, err).toBe('inside\n')
  })

  it("the guide's kernel runs at the desk, and survives an interrupt", async () => {
    const [, spec = ''] = /```json\n([^`]*)```/.exec(GUIDE) ?? []
    const folder = join(anna.home, '.local/share/jupyter/kernels/desk')
    anna.sh(`mkdir -p ${folder}`)
    writeFileSync(join(folder, 'kernel.json'), spec.replace('python3', '/usr/bin/python3'))
    const { out, err } = await sh(`python3 - <<'END'
from jupyter_client.manager import start_new_kernel
manager, client = start_new_kernel(kernel_name="desk", startup_timeout=600)
def interrupt(message):
    if message["msg_type"] == "stream": manager.interrupt_kernel()
reply = client.execute_interactive("import getpass, time; user = getpass.getuser(); print(flush=True); time.sleep(3600)", output_hook=interrupt, stop_on_error=False)
print(reply["content"]["ename"])
client.execute_interactive("print(user)")
manager.shutdown_kernel()
END`)
    expect(out, err).toContain(`\nKeyboardInterrupt\n${service.name}\n`)
    await expect.poll(states).not.toContain('running')
  })

  it("a copy in both directions is intact after a crash of the desk's node", async () => {
    const sent = randomBytes(40 * MiB)
    const [program = '', ...args] = atLaptop('exec ssh desk.populi cat')
    const child = spawn(program, args, options())
    onTestFinished(() => void child.kill())
    const ended = once(child, 'exit')
    child.stdin.on('error', () => undefined).end(sent)
    const received: Buffer[] = []
    // Nothing is read during the restart, so it is in the middle of the copy.
    for await (const chunk of child.stdout) {
      if (received.push(chunk) !== 20) continue
      await desk.crash()
      await desk.up()
    }
    expect(await ended).toEqual([0, null])
    expect(Buffer.concat(received).equals(sent)).toBe(true)
  })

  it('a connection survives the change from the LAN to the overlay', async () => {
    const path = async () =>
      (await laptop.json(z.array(z.looseObject({ link: z.any() })), ['nodes'])).find(({ link }) => link)?.link
        .remoteAddress
    await expect.poll(path, PATIENT).toBe('10.99.0.1')
    const { echo } = converse('exec ssh desk.populi cat')
    expect(await echo('at home')).toBe('at home')
    lab.sh(
      'nas',
      `nft 'add table ip away; add chain ip away c { type filter hook input priority 0; }; add rule ip away c iifname eth0 meta l4proto tcp drop'`,
    )
    expect(await echo('away')).toBe('away')
    expect(await path()).toBe('10.8.0.1')
  })

  it('a machine that stops lending itself ends its connections, and refuses new ones', async () => {
    const { echo, ended } = converse('exec populi ssh desk cat')
    expect(await echo('open')).toBe('open')
    await desk.cli(['lend', 'off'])
    expect(await ended).toEqual([255, null])
    expect(await sh('populi ssh desk true')).toMatchObject({
      code: 255,
      err: expect.stringContaining('lend'),
    })
  })
})
