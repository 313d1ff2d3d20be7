import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, test } from 'vitest'
import { parsePathMount } from '../../../src/base/values/index.ts'
import { buildCreateArguments, createContainer } from '../../../src/exec/containers/arguments.ts'
import { chooseGpuEngine } from '../../../src/exec/containers/gpu-engine.ts'
import { formatImageUserWarning, resolveImageUser } from '../../../src/exec/containers/image-user.ts'
import { checkNamedPaths } from '../../../src/exec/containers/named-paths.ts'
import { parseContainerStartError, parseImageInspection } from '../../../src/exec/containers/pull-progress.ts'
import {
  applyImageEntrypoint,
  formatSetupOrderWarning,
  runsImageDefaultCommand,
} from '../../../src/node/worker/execution-spec.ts'

const root = mkdtempSync(join(tmpdir(), 'populi-images-'))
afterAll(() => rmSync(root, { recursive: true }))
const podman = { name: 'podman', path: 'podman' } as const
const docker = { name: 'docker', path: 'docker' } as const

test('a command replaces the entry point, and with the defaults of the image only its arguments', () => {
  const image = {
    ...parseImageInspection('sha256:1 {"Entrypoint":["tool"],"Cmd":["-h"],"StopSignal":"QUIT"}'),
    engine: podman,
  }
  const defaults = { image: 'app', image_defaults: true }
  expect(image).toMatchObject({ id: '1', stopSignal: 3 })
  expect(applyImageEntrypoint(['ls'], { image: 'app' }, image)).toEqual(['ls'])
  expect(applyImageEntrypoint(['app'], defaults, image)).toEqual(['tool', 'app'])
  expect(applyImageEntrypoint(['image:app'], defaults, image)).toEqual(['tool', '-h'])
})

test.each([
  ['app', '7:8'],
  ['7:staff', '7:50'],
  ['9', '9:0'],
  ['other', undefined],
])('USER %s is %s', (declared, ids) => {
  const user = resolveImageUser(declared, 'passwd\0\0app:x:7:8::/home/app:/bin/sh\n', 'staff:x:50:\n')
  expect(user && `${user.uid}:${user.gid}`).toBe(ids)
})

test('a GPU task uses Docker where podman cannot read a CDI file', async () => {
  const choose = (version: string, other?: typeof docker) =>
    chooseGpuEngine(
      podman,
      other,
      async () => ({ isOk: true, stdout: `podman version ${version}`, stderr: '' }),
      [root],
    )
  expect(await choose('5.4.2', docker)).toBe(docker)
  writeFileSync(join(root, 'new.yaml'), 'cdiVersion: 0.7.0\nkind: nvidia.com/gpu\n')
  expect([await choose('4.9.3', docker), await choose('5.4.2', docker)]).toEqual([docker, podman])
  await expect(choose('4.9.3')).rejects.toMatchObject({ code: 'container.cdi_too_new' })
  writeFileSync(join(root, 'old.yaml'), 'cdiVersion: 0.5.0\nkind: nvidia.com/gpu\n')
  expect(await choose('4.9.3', docker)).toBe(podman)
})

test('a link out of the mounted paths gives a warning, and a missing path an error', async () => {
  const [data, disk] = [join(root, 'data'), join(root, 'data2')]
  mkdirSync(join(data, 'train'), { recursive: true })
  symlinkSync('../../data2', join(data, 'train/more'))
  expect(await checkNamedPaths([data])).toMatch(/cannot follow the link \S*train\/more/)
  await expect(checkNamedPaths([disk])).rejects.toMatchObject({ code: 'container.no_path' })
  mkdirSync(disk)
  expect(await checkNamedPaths([data, disk])).toBe('')
})

test.each([
  ['data:/data:ro', false, 2],
  ['data:/data:rw', true, 2],
  ['data:/data', false, 0],
])('%s, for a guest: %s, gives %i read-only mounts', (text, isConfined, count) => {
  const folders = [{ path: '/disk', isNamedPath: true, mounts: [parsePathMount(text)] }]
  const plan = { gate: '/gate', marks: {}, container: { isConfined }, spec: { argv: ['ls'], folders } }
  expect(buildCreateArguments(Object(plan)).filter((word) => /disk.*readonly/.test(word))).toHaveLength(count)
})

test('Podman 6 gives a guest pasta, without the loopback of the machine', async () => {
  const container = { hasOwnNetwork: true }
  const plan = { engine: 'podman', gate: '/gate', marks: {}, container, spec: { argv: ['ls'] } }
  // From `ParseNetworkFlag` of Podman 6.
  const refusal = 'Error: slirp4netns support has been removed, use --network=pasta instead'
  const { stdout } = await createContainer(Object(plan), async (words) => {
    const network = words.find((word) => word.startsWith('--network')) ?? ''
    return { isOk: !network.includes('slirp4netns'), stdout: network, stderr: refusal }
  })
  expect(stdout).toBe('--network=pasta:--no-map-gw,-T,none,-U,none')
})

test.each(['data:here', 'data:/', '/disk:/data', 'data:/a/..', 'data:/.populi', 'data:/a:z'])(
  'the mount %s is refused',
  (text) => expect(() => parsePathMount(text)).toThrow('--path'),
)

test('a Docker that cannot read the env file is taken for a snap', () => {
  const said = 'open /home/ada/.local/share/populi/1.env: permission denied'
  expect(parseContainerStartError({ engine: 'docker', image: 'app' }, said).message).toContain('snap')
})

const conda = {
  ...parseImageInspection('1 {"Entrypoint":["/entry"],"User":"app","Env":["A=b.c=d","my.opt=a=b"]}'),
  engine: docker,
}

test('the variables of an image that a shell drops are known', () => {
  expect(conda.nonShellEnv).toEqual({ 'my.opt': 'a=b' })
})

test('a setup gets a warning until it uses the entry point', () => {
  expect(formatSetupOrderWarning('pip install x', conda)).toContain('put `/entry` before')
  expect(formatSetupOrderWarning('/entry pip install x', conda)).toBe('')
})

test('a guest and root are warned that they do not get the user of the image', () => {
  expect(formatImageUserWarning(conda, '7:7', true)).toContain('a guest')
  expect(formatImageUserWarning(conda, '0:0', false)).toContain("as root, not as the image's user app")
  expect(formatImageUserWarning(conda, '7:7', false)).toBe('')
})

test('only a task without a command runs the default one', () => {
  const resources = { image: 'app', image_defaults: true }
  expect(
    ['image:app', 'ls'].map((word) => runsImageDefaultCommand({ argv: [word], env: {} }, resources)),
  ).toEqual([true, false])
})
