/** `install.sh` with small packages that only print. test/packages installs the real ones. */
import { execFile, execFileSync, spawn, spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { chmod, cp, mkdir, mkdtemp, readdir, readFile, realpath, rm, writeFile } from 'node:fs/promises'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, onTestFinished, test } from 'vitest'
import { installer } from '../../../bootstrap/release/installer.ts'

const CPU = process.arch === 'arm64' ? 'arm64' : 'x64'
const has = (program: string) => spawnSync(program).error === undefined
let platform = ''
let folder = ''
let home = ''

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'populi install '))
  home = join(folder, 'home')
  platform = `linux-${CPU}`
  await mkdir(join(home, '.local/share/populi'), { recursive: true })
  await mkdir(join(folder, 'tools'))
  // An ordinary account, whoever runs the tests.
  await pretend('id', 'echo 1000')
})

afterEach(() => rm(folder, { recursive: true, force: true }))

/** Puts a program on the PATH that hides the real one. */
async function pretend(name: string, script: string): Promise<void> {
  await writeFile(join(folder, 'tools', name), `#!/bin/sh\n${script}\n`)
  await chmod(join(folder, 'tools', name), 0o755)
}

/** Writes the archive of a version and its script, and returns their folder. */
async function release(version: string, url = '', shared: readonly string[] = []): Promise<string> {
  const place = join(folder, version)
  const bin = join(place, `populi-${version}/bin`)
  await mkdir(bin, { recursive: true })
  await writeFile(
    join(bin, 'populi'),
    `#!/bin/sh\necho "$0" >"$HOME/started"\n[ "$1" = version ] && echo ${version}\n`,
  )
  await chmod(join(bin, 'populi'), 0o755)
  await writeFile(join(bin, 'node'), version)
  for (const path of shared) {
    await mkdir(join(bin, '../share', path, '..'), { recursive: true })
    await writeFile(join(bin, '../share', path), `${version}\n`)
  }
  const name = `populi-${version}-${platform}.tar.gz`
  execFileSync('tar', ['-czf', join(place, name), '-C', place, `populi-${version}`])
  const hash = createHash('sha256').update(await readFile(join(place, name)))
  await writeFile(
    join(place, 'install.sh'),
    await installer({ version, url, hashes: `${hash.digest('hex')}  ${name}` }),
  )
  return place
}

interface Ended {
  readonly code: number
  readonly printed: string
}

function shell(script: string, ...args: readonly string[]): Promise<Ended> {
  const env = { HOME: home, PATH: `${join(folder, 'tools')}:${home}/.local/bin:${process.env['PATH']}` }
  return new Promise((resolve) => {
    execFile('sh', ['-c', `{ ${script}\n} 2>&1`, 'sh', ...args], { env, cwd: folder }, (cause, printed) =>
      resolve({ code: Number(cause?.code ?? 0), printed }),
    )
  })
}

const install = (place: string, ...options: readonly string[]): Promise<Ended> =>
  shell('sh "$@"', join(place, 'install.sh'), ...options)

test('a new version replaces the old one, and the command works at every moment', async () => {
  expect(await install(await release('1.0.0'))).toEqual({
    code: 0,
    printed: 'populi 1.0.0 is installed. Next, type: populi up\n',
  })
  const newer = join(await release('1.1.0'), 'install.sh')
  // The loop asks for the version until it is the new one, and fails when there is none.
  const asking = shell('until [ "$answer" = 1.1.0 ]; do answer=$(populi version) || exit 1; done')
  const again = await shell('for time in 1 2 3; do sh "$1" || exit 1; done', newer)
  expect([again.code, await asking]).toEqual([0, { code: 0, printed: '' }])
  expect(await readdir(join(home, '.local/lib/populi'))).toHaveLength(1)

  const { printed } = await install(newer.slice(0, -'/install.sh'.length), '--uninstall')
  expect(printed).toBe(
    `The program is removed. The data of the node, if there are any, stay in ${home}/.local/share/populi.\n`,
  )
  expect(await readdir(join(home, '.local'), { recursive: true })).toEqual([
    'bin',
    'lib',
    'share',
    'share/populi',
  ])
})

test('it starts nothing from /tmp, and stops a node without a service before it removes the program', async () => {
  const place = await release('1.0.0')
  await install(place)
  expect(await readFile(join(home, 'started'), 'utf8')).toContain(`${home}/.local/lib/populi/`)
  const program = join(home, '.local/lib/populi/1.0.0/bin/node')
  await cp('/bin/sh', program, { dereference: true })
  const node = spawn(program, ['-c', 'read -r line', 'up'], { argv0: 'sh' })
  onTestFinished(() => void node.kill('SIGKILL'))
  await once(node, 'spawn')
  expect((await install(place, '--uninstall')).printed).toMatch(
    /^The node was stopped\.\nThe program is removed/,
  )
  expect(node.signalCode).toBe('SIGTERM')
})

test('a guardian without a node keeps its version; uninstalling names its task, and asks on a terminal', async () => {
  await install(await release('1.0.0'))
  const program = join(home, '.local/lib/populi/1.0.0/bin/node')
  await cp('/bin/sh', program, { dereference: true })
  const script = 'POPULI_EXECUTION_ID=42-7 sh -c "echo; read -r line"; :'
  const guardian = spawn(program, ['-c', script, '/dist/guardian-main.js'], { argv0: 'sh' })
  onTestFinished(() => void guardian.stdin.destroy())
  await once(guardian.stdout, 'data')
  const newer = await release('1.1.0')
  await install(newer)
  expect(await shell('echo n | script -qec "sh 1.1.0/install.sh --uninstall" /dev/null')).toEqual({
    code: 1,
    printed: expect.stringMatching(/task 42: .*End them\?.*Nothing was removed/s),
  })
  expect([existsSync(program), guardian.signalCode]).toEqual([true, null])
  expect((await install(newer, '--uninstall')).printed).toContain('  task 42: sh -c echo; read -r line\n')
  expect([existsSync(program), guardian.signalCode]).toEqual([false, 'SIGTERM'])
})

test.runIf(has('ps'))(
  'a Mac gets its own archive and a fixed path of Node.js, and its node is found without /proc (needs ps)',
  async () => {
    platform = 'darwin-arm64'
    await pretend('uname', '[ "$1" = -s ] && echo Darwin || echo arm64')
    await pretend('shasum', '[ "$*" = "-a 256" ] && PATH=/usr/bin:/bin exec sha256sum')
    await pretend('sha256sum', 'exit 127')
    const place = await release('1.0.0')
    await pretend('sw_vers', 'echo 13.4.1')
    expect((await install(place)).printed).toMatch(/needs macOS 13\.5 or newer, and this Mac has 13\.4\.1/)
    await pretend('sw_vers', 'echo 15.1')
    expect((await install(place)).printed).toBe('populi 1.0.0 is installed. Next, type: populi up\n')

    // Only `ps` tells that this is the node.
    const argv0 = join(home, '.local/lib/populi/1.0.0/bin/node')
    const node = spawn('/bin/sh', ['-c', 'read -r line', 'up'], { argv0 })
    onTestFinished(() => void node.kill('SIGKILL'))
    await once(node, 'spawn')
    const newer = await release('1.1.0')
    expect((await install(newer)).printed).toMatch(/A node still runs with the program from before/)
    const fixed = await realpath(join(home, '.local/lib/populi/1.1.0/bin/node'))
    expect([fixed, await readFile(fixed, 'utf8')]).toEqual([join(home, '.local/lib/populi/node'), '1.1.0'])
    expect((await install(newer, '--uninstall')).printed).toMatch(
      /^The node was stopped\.\nThe program is removed/,
    )
    expect(node.signalCode).toBe('SIGTERM')
  },
)

test('root on Debian gets the archive of a release that was built on a Mac', async () => {
  await pretend('id', 'echo 0')
  await pretend('dpkg', 'exit 1')
  expect((await install(await release('1.0.0'), '--dry-run')).printed).toMatch(/tar -xzf .* -C \/usr\/local/)
})

test.runIf(has('curl'))(
  'it is piped into a shell, and loads the package from its URL (needs curl)',
  async () => {
    const place = await release('1.0.0')
    const server = createServer(async ({ url = '' }, response) => {
      response.end(await readFile(join(place, url)).catch(() => undefined))
    }).listen(0, '127.0.0.1')
    await once(server, 'listening')
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
    try {
      await rm(place, { recursive: true })
      await release('1.0.0', url)
      expect(await shell('curl -fsSL "$1/install.sh" | sh && populi version', url)).toEqual({
        code: 0,
        printed: 'populi 1.0.0 is installed. Next, type: populi up\n1.0.0\n',
      })
    } finally {
      server.close()
    }
  },
)

test('half a download, a damaged package and a dry run install nothing', async () => {
  const place = await release('1.0.0')
  const lines = (await readFile(join(place, 'install.sh'), 'utf8')).split('\n')
  const halves = await Promise.all(
    [20, 60, 120, lines.length - 3].map((end) =>
      shell('printf %s "$1" | sh', lines.slice(0, end).join('\n')),
    ),
  )
  expect(halves.filter(({ printed }) => printed.includes('installed'))).toEqual([])

  const dry = await install(place, '--dry-run')
  expect(dry).toMatchObject({ code: 0, printed: expect.stringContaining(`${home}/.local/lib/populi/1.0.0`) })

  await writeFile(join(place, `populi-1.0.0-linux-${CPU}.tar.gz`), 'damaged')
  expect(await install(place)).toMatchObject({ code: 1, printed: expect.stringContaining('is damaged') })
  expect(existsSync(join(home, '.local/lib'))).toBe(false)
})

test.for([
  [
    'uname',
    '[ "$1" = -s ] && echo FreeBSD || echo arm64',
    /runs on Linux and macOS, and this system is FreeBSD/,
  ],
  ['uname', '[ "$1" = -s ] && echo Darwin || echo x86_64', /needs a Mac with Apple silicon/],
  ['uname', '[ "$1" = -s ] && echo Linux || echo riscv64', /this one is for riscv64/],
  ['getconf', '[ "$1" = LONG_BIT ] && echo 32', /64-bit x86 or ARM/],
  ['getconf', '[ "$1" = LONG_BIT ] && echo 64', /Alpine Linux, for example, has musl/],
  [
    'getconf',
    '[ "$1" = LONG_BIT ] && echo 64 || echo glibc 2.27',
    /glibc 2\.28 or newer, and this system has 2\.27/,
  ],
  [
    'ldconfig',
    'echo "libc.so.6 (libc6,x86-64) => /lib/x86_64-linux-gnu/libc.so.6"',
    /needs the library libatomic.*apt install libatomic1/,
  ],
] as const)('a system that cannot run it gets one sentence: %s %s', async ([tool, script, sentence]) => {
  await pretend(tool, script)
  const { code, printed } = await install(await release('1.0.0'))
  expect(code).toBe(1)
  expect(printed).toMatch(sentence)
  expect(printed.trim().split('\n')).toHaveLength(1)
})

test('a system without getconf, as Synology’s, gets the program', async () => {
  const tools = join(folder, 'tools')
  const script = 'ln -s /usr/bin/* /bin/* "$1"; rm -f "$1/getconf"; PATH=$1 sh "$2/install.sh"'
  const { code } = await shell(script, tools, await release('1.0.0'))
  expect(code).toBe(0)
  expect(existsSync(join(home, '.local/bin/populi'))).toBe(true)
})

test('a wrong option and a missing package say what to type', async () => {
  const place = await release('1.0.0')
  expect((await install(place, '--form')).printed).toMatch(/no option --form.* sh install\.sh --help/)
  expect((await install(place, '--from')).printed).toMatch(/After --from, write/)
  await rm(join(place, `populi-1.0.0-linux-${CPU}.tar.gz`))
  expect((await install(place)).printed).toMatch(/sh install\.sh --from FOLDER/)
  expect((await install(place, '--help')).printed).toMatch(/--uninstall/)
  expect((await install(place, '--uninstall')).printed).toMatch(/has installed nothing/)
})

test('manual pages and completions follow the version and go with it, and a file of the user stays', async () => {
  const [page, gone, own] = ['man/man1/populi.1.gz', 'man/man1/populi-old.1.gz', 'zsh/site-functions/_populi']
  await shell('cd ~/.local/share && mkdir -p zsh/site-functions && echo mine >"$1"', own)
  const shared = async (): Promise<string> =>
    (await shell('cd ~/.local/share && grep -H . */*/* | sort')).printed
  await install(await release('1.0.0', '', [page, gone, own]))
  const newer = await release('1.1.0', '', [page, own])
  await install(newer)
  expect(await shared()).toBe(`${page}:1.1.0\n${own}:mine\n`)
  await install(newer, '--uninstall')
  expect(await shared()).toBe(`${own}:mine\n`)
})

test('a release for another system names the command that builds the missing package', async () => {
  platform = 'darwin-arm64'
  const { code, printed } = await install(await release('1.0.0'))
  expect(code).toBe(1)
  expect(printed).toContain(`npm run release -- --for here,linux-${CPU}`)
})
