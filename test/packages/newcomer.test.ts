/** The commands of the README on a machine that is not ours. Unlike the lab, it shares our network, because npm needs its registry. */
import { execFile } from 'node:child_process'
import { cp, readdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeAll, describe, expect, inject, test } from 'vitest'
import manifest from '../../package.json' with { type: 'json' }
import { copySources } from './support/build.ts'
import { blocker, unpackSystem } from './support/lab.ts'

const run = promisify(execFile)

/** `pivot_root`, because the kernel refuses user namespaces under `chroot`. */
const ENTER = `mount --bind "$0" "$0" && cd "$0" && mount -t proc proc proc && mount --rbind /dev dev && mount --rbind /sys sys &&
  pivot_root . mnt && umount --lazy /mnt && exec setpriv --reuid=newcomer --regid=newcomer --init-groups --reset-env "$@"`

describe.skipIf(blocker() !== undefined)(
  'a plain user on a bare Debian, with Node.js 26, npm 11 and the sources of a zip file',
  { timeout: 1_800_000 },
  () => {
    let system = ''
    const variables = ['PATH=/home/newcomer/.local/bin:/opt/node_modules/.bin:/usr/bin:/bin']

    async function type(line: string): Promise<string> {
      const shell = ['env', ...variables, 'bash', '-c', `cd ~/populi && { ${line}; } 2>&1; exit`]
      const namespaces = ['--mount', '--pid', '--fork', '--kill-child']
      const typed = run('unshare', [...namespaces, 'sh', '-c', ENTER, system, ...shell], {
        maxBuffer: 2 ** 26,
      })
      const { stdout } = await typed.catch((failure) => {
        throw new Error(`${line} failed: ${failure.stdout}${failure.stderr}`)
      })
      return stdout
    }

    beforeAll(async () => {
      system = await unpackSystem(inject('release'), ['newcomer'])
      const node = `node-linux-${process.arch}@26.0.0`
      await run('npm', ['install', '--ignore-scripts', '--prefix', join(system, 'opt'), node, 'npm@11'])
      await rm(join(system, 'usr/bin/dpkg-deb'))
      const certificates = process.env['NODE_EXTRA_CA_CERTS']
      for (const path of ['/etc/resolv.conf', '/etc/hosts', certificates ?? []].flat())
        await cp(path, join(system, path), { dereference: true })
      if (certificates !== undefined) variables.push(`NODE_EXTRA_CA_CERTS=${certificates}`)
      copySources(join(system, 'home/newcomer/populi'))
      await run('chroot', [system, 'chown', '-R', 'newcomer:', '/home/newcomer'])
      expect(await type('command -v git cc make python3 dpkg-deb; node -v; npm -v')).toMatch(
        /^v26\.\S+\n11\./,
      )
      await type('npm ci')
    })

    afterAll(() => rm(system, { recursive: true, force: true }))

    test('builds and installs the program', async () => {
      await type('npm run release -- --for here')
      const built = await readdir(join(system, 'home/newcomer/populi/release'))
      expect(built.filter((name) => /\.(deb|tar\.gz)$/.test(name))).toHaveLength(1)
      await type('sh release/install.sh')
      expect(await type('populi version')).toContain(manifest.version)
    })

    test('runs the demo', async () => {
      expect(await type('npm run demo')).toContain('founded a mesh')
    })

    test('passes the tests, which print a short summary', async () => {
      const printed = await type('npm test')
      expect(printed).toMatch(/\d{4} passed/)
      expect(printed.split('\n').length).toBeLessThan(50)
    })
  },
)
