// biome-ignore-all lint/suspicious/noTemplateCurlyInString: the syntax of requirements files.
/** Which environment a command gets, and what is recorded of it. */

import { execSync, spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  realpathSync,
  rmSync,
  utimesSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { afterEach, beforeEach, expect, test } from 'vitest'
import type { Notice } from '../../../src/base/index.ts'
import { findFailureHint } from '../../../src/cli/failure-hints.ts'
import { findEnvironment } from '../../../src/features/environments/cli/find-environment.ts'
import { withNodePackages } from '../../../src/features/environments/cli/node-packages.ts'
import { activate } from '../../../src/features/environments/core/activation.ts'
import { addUvIndexes, restoreCredentials } from '../../../src/features/environments/core/credentials.ts'
import {
  installedSchema,
  listPlatforms,
  listVersions,
  localPackagesSchema,
  parseDigest,
} from '../../../src/features/environments/core/installed.ts'
import { matchesDigest, readDigest } from '../../../src/features/environments/node/home/installed-files.ts'
import { EnvironmentRecorder } from '../../../src/features/environments/node/home/recorder.ts'
import { ACTIVATION_GUARD, writeLayer } from '../../../src/features/environments/node/layer.ts'
import { pack, unpack } from '../../../src/features/environments/node/packing.ts'
import { withUrlSecrets } from '../../../src/features/environments/node/url-secrets.ts'
import { applyRetryChanges } from '../../../src/node/submitter/retry-changes.ts'

const SITE = 'lib/python3.12/site-packages'
let root: string

function write(files: Record<string, string>) {
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true })
    writeFileSync(join(root, path), text)
  }
}

beforeEach(() => {
  root = realpathSync(mkdtempSync(join(tmpdir(), 'populi-environments-')))
  write({
    'p/.venv/pyvenv.cfg': 'version = 3.12.1\n',
    'p/.venv/bin/python': '',
    'p/.venv/bin/pytest': '',
    [`p/.venv/${SITE}/numpy-2.1.0.dist-info/METADATA`]: '',
    'base/conda-meta/history': '',
    'base/bin/python': '',
    'p/go.sh': '# no python here\n./inner.sh\n',
    'p/inner.sh': 'pytest -q\r\n',
    'p/plain.sh': '#!/bin/sh\n# python\nls\n',
    'p/Makefile': 'all:\n\t@$(PY) a.py\nPY ?= python\n',
    'p/train.py': '#!/usr/bin/env python\n',
  })
})
afterEach(() => rmSync(root, { recursive: true }))

const buildRequest = (line: string, more = {}) => ({
  argv: line.split(' '),
  env: {},
  cwd: undefined,
  on: undefined,
  timeoutMs: undefined,
  folder: { path: join(root, 'p'), also: [], deletes: false },
  ...more,
})
const find = (line: string, env: Record<string, string> = {}, more = {}) =>
  findEnvironment({ cwd: join(root, 'p'), env: { HOME: root, ...env } }, buildRequest(line, more), undefined)
const activated = () => ({ VIRTUAL_ENV: join(root, 'p/.venv'), PATH: join(root, 'p/.venv/bin') })

test.each([
  ['python a.py', true],
  ['pytest', true],
  ['sh -c cd&&python', true],
  ['bash go.sh', true],
  ['./train.py', true],
  ['make all', true],
  ['./plain.sh', true],
  ['sh -c {}', true],
  ['nvidia-smi', false],
  ['tail log', false],
  ['sleep 8h', true],
  ['tail -f /dev/null', true],
  ['python -m pip install six', false],
  ['python -m venv other', false],
])('with an active environment, `%s` gets it: %s', async (line, isGiven) => {
  expect((await find(line, activated()))?.inside).toBe(isGiven ? '.venv' : undefined)
})

test('a program in an environment needs no activation', async () => {
  expect([await find('python a.py'), (await find('.venv/bin/python a.py'))?.inside]).toEqual([
    undefined,
    '.venv',
  ])
})

test.each([
  ['docs:\n\tother/bin/sphinx', true, '.venv'],
  ['. other/bin/activate', true, 'other'],
  ['export PATH="$PWD/other/bin:$PATH"', true, 'other'],
  ['export PATH := $(CURDIR)/other/bin:$(PATH)', false, 'other'],
  ['VENV ?= other\nBIN = $(VENV)/bin', false, 'other'],
])('a Makefile with %j, beside an active environment: %s, gets %s', async (Makefile, isActive, inside) => {
  write({ 'p/Makefile': Makefile, 'p/other/pyvenv.cfg': '', 'p/other/bin/python': '' })
  expect((await find('make', isActive ? activated() : {}))?.inside).toBe(inside)
})

test('a failure at an environment that the command did not get names the option', () => {
  const errors = 'make: ../.venv/bin/python: No such file or directory'
  const hint = findFailureHint({ cwd: join(root, 'p'), env: {} }, buildRequest('make'), errors, [])
  expect(hint).toContain('`--environment .venv`')
})

test("conda's base counts only for a program of its own", async () => {
  const env = { CONDA_PREFIX: join(root, 'base'), CONDA_DEFAULT_ENV: 'base', PATH: join(root, 'base/bin') }
  expect([await find('make', env), (await find('python a.py', env))?.prefix]).toEqual([
    undefined,
    env.CONDA_PREFIX,
  ])
})

test('nothing is built with an image, a given PATH or a setup that makes an environment', async () => {
  const folder = { ...buildRequest('').folder, setup: { run: 'uv sync', when: [] } }
  const python = { version: '3.12', isPinned: false }
  expect(await find('python', activated(), { demand: { resources: { image: 'x' } } })).toBeUndefined()
  expect(await find('python', activated(), { env: { PATH: '/x' } })).toBeUndefined()
  expect(await find('python', activated(), { folder })).toEqual({ inside: '.venv', tools: ['uv'], python })
  const io = { cwd: join(root, 'p'), env: {} }
  await expect(findEnvironment(io, buildRequest('python', { folder }), '.venv')).rejects.toMatchObject({
    code: 'environment.setup_installs',
  })
})

test('any other setup keeps the environment', async () => {
  const folder = { ...buildRequest('').folder, setup: { run: 'pip install -r requirements.txt', when: [] } }
  expect((await find('python', activated(), { folder }))?.prefix).toBe(join(root, 'p/.venv'))
})

function writeTool(name: string, script: string) {
  write({ [`tools/${name}`]: `#!/bin/sh\n${script}\n` })
  chmodSync(join(root, 'tools', name), 0o755)
  return { PATH: join(root, 'tools') }
}

test.each([
  ['uv run python', 'printf " - six==1\\n + six==2\\n + new==1\\n" >&2', undefined],
  ['uv run python', 'printf " - extra==1\\n" >&2', true],
  ['uv run python', 'exit 2', true],
  ['uv run --no-sync python', 'exit 0', true],
])('`%s` gets the packages of .venv only if its lock file lacks some: %s', async (line, plan, isOfUv) => {
  const found = await find(line, writeTool('uv', plan))
  expect([found?.tools, found?.isOfUv, found?.launcher]).toEqual([['uv'], isOfUv, undefined])
})

test.each([
  ['VENV := .venv\n$(VENV)/bin/python a.py', 'p/.venv', undefined],
  ['source "$(dirname "$0")/../.venv/bin/activate"', 'p/.venv', undefined],
  ['bash "$DIR/nested.sh"', 'p/.venv', undefined],
  ['cd "$(dirname "$0")"; bash nested.sh', 'p/.venv', undefined],
  ['source ~/x/bin/activate', 'x', '~/x/bin/activate'],
  ['"$HOME"/x/bin/python', 'x', '~/x/bin/python'],
  ['poetry run python', 'p/.venv', undefined],
  ['source ~/base/bin/activate ml', undefined, undefined],
])('without an active environment, a script with `%s` gets %s', async (text, prefix, scriptPath) => {
  write({
    'p/s/a.sh': text,
    'p/s/nested.sh': '../.venv/bin/python',
    'x/pyvenv.cfg': '',
    'base/condabin/conda': '',
  })
  const found = await find('bash s/a.sh')
  expect([found?.prefix, found?.scriptPath]).toEqual([prefix && join(root, prefix), scriptPath])
})

/** A shim of pyenv whose Python has these packages. It logs each call. */
function writePyenv(...packages: string[]) {
  const site = `pyenv/versions/3.12/${SITE}`
  const answer = `printf 'cpython\\t3.12\\t%s\\t%s\\t%s' ${root}/pyenv/versions/3.12 ${root}/.local/${SITE} ${root}/${site}`
  write({
    'pyenv/shims/python3': `#!/bin/sh\necho >>${root}/asked\n${answer}\n`,
    'pyenv/shims/torchrun': '',
    'pyenv/shims/node': '',
    'pyenv/versions/3.12/bin/torchrun': '',
    ...Object.fromEntries(packages.map((one) => [`${site}/${one}.dist-info/METADATA`, ''])),
  })
  chmodSync(join(root, 'pyenv/shims/python3'), 0o755)
  return { PATH: `${root}/pyenv/shims:/usr/bin:/bin` }
}

test.each([
  ['python3 a.py', true, true],
  ['sh -c cd&&python3', true, true],
  ['torchrun a.py', true, true],
  ['node a.js', false, true],
  ['./plain.sh', false, false],
  ['grep python3 a.py', false, false],
  ['python3 -m pip install six', false, false],
])('with pyenv, `%s` gets its packages: %s, and starts it: %s', async (line, isGiven, isAsked) => {
  const found = await find(line, writePyenv('idna-3.7'))
  expect([found?.isInterpreter ?? false, existsSync(join(root, 'asked'))]).toEqual([isGiven, isAsked])
})

test('a Python that has only pip is not recorded, and a package of the user hides one of pyenv', async () => {
  expect(await find('python3', writePyenv('pip-24.0'))).toBeUndefined()
  write({ [`.local/${SITE}/idna-3.7.dist-info/METADATA`]: '' })
  const found = (await find('python3', writePyenv('idna-3.4', 'six-1.16.0'))) ?? {}
  const { packages = '' } = await new EnvironmentRecorder(Date.now).record(found, undefined)
  expect(listVersions(unpack(installedSchema, packages))).toEqual({
    python: '3.12',
    idna: '3.7',
    pip: '24.0',
    six: '1.16.0',
  })
})

test("an interpreter's pip is that of the index, also if it names the folder of its build", async () => {
  const origin = '{"dir_info": {}, "url": "file:///home/conda/feedstock_root/work"}'
  write({ [`python/${SITE}/pip-24.0.dist-info/direct_url.json`]: origin })
  const sites = { python: '3.12', folders: [join(root, 'python', SITE)] }
  const environment = { prefix: join(root, 'python/bin/python3'), isInterpreter: true, sites }
  const { packages = '' } = await new EnvironmentRecorder(Date.now).record(environment, undefined)
  expect(unpack(installedSchema, packages).packages).toEqual([{ name: 'pip', version: '24.0' }])
})

test('a retry in a shell without an active environment keeps the old one', async () => {
  const old = { ...buildRequest('python3 a.py'), environment: await find('python3', activated()) }
  const changes = {
    ...buildRequest('python3 b.py'),
    environment: await find('python3', writePyenv('idna-3.7')),
  }
  expect(applyRetryChanges([], old, changes).environment).toEqual(old.environment)
})

const OF_APT = '/usr/lib/python3/dist-packages'

test.runIf(existsSync(`${OF_APT}/pip`))(
  "of the system's packages, those that the user's need are recorded",
  async () => {
    const METADATA = 'Requires-Dist: pip>=1\nRequires-Dist: wheel; extra == "dev"\n'
    write({ [`.local/${SITE}/mine-1.dist-info/METADATA`]: METADATA })
    const sites = { python: '3.12', folders: [join(root, '.local', SITE), OF_APT] }
    const environment = { prefix: '/usr/bin/python3', isInterpreter: true, sites }
    const { packages = '' } = await new EnvironmentRecorder(Date.now).record(environment, undefined)
    expect(unpack(installedSchema, packages).packages.map(({ name }) => name)).toEqual(['mine', 'pip'])
  },
)

test('a conda environment has the packages of `pip install --user` too', async () => {
  write({
    'base/bin/python': `#!/bin/sh\nprintf 'cpython\\t3.12\\t${root}/base\\t${root}/.local/${SITE}'\n`,
    [`.local/${SITE}/idna-3.7.dist-info/METADATA`]: '',
  })
  chmodSync(join(root, 'base/bin/python'), 0o755)
  const found = (await find('../base/bin/python')) ?? {}
  const { packages = '' } = await new EnvironmentRecorder(Date.now).record(found, undefined)
  expect(unpack(installedSchema, packages)).toMatchObject({ conda: [], packages: [{ name: 'idna' }] })
})

test('only the first task of a shared copy removes packages from its .venv', () => {
  const uv = `if [ $1 = sync ]; then printf ' - old==1\\n - six==1\\n + six==2\\n' >&2; else echo "$6" >>removed; fi`
  const searchPath = `${writeTool('uv', uv).PATH}:/usr/bin:/bin`
  const activation = { searchPath, first: [], last: [], variables: {}, entries: [] }
  const counts = ['a', 'a', 'b', '', 'b'].map((sharingKey) => {
    const prune = { projects: [{ venv: '.venv', options: [] }], sharingKey }
    const { argv, env } = activate({ argv: ['grep', '-cx', 'old', 'removed'], env: {} }, activation, {
      prune,
    })
    return Number(spawnSync(argv[0] ?? '', argv.slice(1), { env, cwd: join(root, 'p') }).stdout)
  })
  expect(counts).toEqual([1, 1, 2, 3, 4])
})

test('a script gets the environment that Poetry keeps elsewhere', async () => {
  rmSync(join(root, 'p/.venv'), { recursive: true })
  write({ 'p/a.sh': 'poetry run python', 'x/pyvenv.cfg': '' })
  expect((await find('sh a.sh', writeTool('poetry', `echo ${root}/x`)))?.prefix).toBe(join(root, 'x'))
})

test.each([
  ['sh -c ~/x/bin/pytest', ['sh', '-c', '/layer/bin/pytest']],
  ['../x/bin/pytest', ['/layer/bin/pytest']],
  ['pipenv run hi there', ['sh', '-c', 'python -V "$@"', 'hi', 'there']],
])('on the worker, `%s` leads into the built environment', async (line, expected) => {
  write({
    'x/pyvenv.cfg': '',
    'x/bin/python': '',
    'x/bin/pytest': `#!${root}/x/bin/python\n`,
    'p/Pipfile': '[scripts]\nhi = "python -V"\n',
  })
  const { homePath, launcher, script, scriptPath } =
    (await find(line, writeTool('pipenv', `echo ${root}/x`))) ?? {}
  const activation = { searchPath: '', first: [], last: [], variables: {}, entries: [], prefix: '/layer' }
  const { argv } = activate(buildRequest(line), activation, {
    homePaths: [homePath ?? []].flat(),
    launcher,
    script,
  })
  expect([argv, scriptPath]).toEqual([expected, undefined])
})

test('a variable whose name a shell drops reaches a command after the builds of its environment', () => {
  const activation = { searchPath: '/usr/bin:/bin', first: [], last: [], variables: {}, entries: [] }
  const { argv, env } = activate({ argv: ['printenv', 'my.opt'], env: { 'my.opt': '1' } }, activation, {
    installs: ['uv'],
  })
  expect(spawnSync(argv[0] ?? '', argv.slice(1), { env, encoding: 'utf8' }).stdout).toBe('1\n')
})

test('the variables of a conda environment are named unless they are passed, and their values stay here', async () => {
  write({ 'base/conda-meta/state': '{"env_vars": {"TOKEN": "secret", "MODE": "fast"}}' })
  const found = await find('../base/bin/python', {}, { env: { MODE: 'fast' } })
  expect(found?.unsentVariables).toEqual(['TOKEN'])
  expect(JSON.stringify(found)).not.toContain('secret')
})

test('indexes keep their order, and lose their passwords', async () => {
  write({
    '.config/pip/pip.conf':
      '[global]\r\nindex-url = https://ann:p@ss@c/simple\r\nextra-index-url =\r\n  https://d\r\n  https://e # x\r\n',
    'p/requirements.txt':
      '\uFEFF-f https://f/x.html\n--extra-index-url=https://token@g\n# -i https://no\nflask\n',
    'p/pyproject.toml': '[[tool.uv.index]]\nname = "b"\nurl = "https://b"\n',
  })
  const { indexes = [] } = (await find('python', { ...activated(), UV_INDEX: 'a=https://u:s@a' })) ?? {}
  expect(indexes.filter(({ url }) => /\/\/\w(\/|$)/.test(url))).toEqual([
    { kind: 'extra', name: 'a', url: 'https://a', isPrivate: true },
    { kind: 'extra', name: 'b', url: 'https://b' },
    { kind: 'links', url: 'https://f/x.html' },
    { kind: 'extra', url: 'https://g', isPrivate: true },
    { kind: 'default', url: 'https://c/simple', isPrivate: true },
    { kind: 'extra', url: 'https://d' },
    { kind: 'extra', url: 'https://e' },
  ])
})

const listIndexes = async (env = {}, more = {}) =>
  ((await find('python', { ...activated(), ...env }, more))?.indexes ?? []).flatMap(
    ({ kind, url }) => `${kind} ${url}`,
  )

test.each([
  [{ PIP_INDEX_URL: 'http://me:abc,def ghi@a/simple' }, ['default http://a/simple']],
  [{ UV_FIND_LINKS: 'http://me:abc,def@a/x,http://b' }, ['links http://a/x', 'links http://b']],
  [{ PIP_EXTRA_INDEX_URL: 'http://me:abc def@a http://b/x,y' }, ['extra http://b/x,y']],
])('no part of the password in %j is recorded', async (env, expected) => {
  expect(await listIndexes(env)).toEqual(expected)
})

test('the index of a requirements file is asked before that of a variable, and keeps only variables that the task has', async () => {
  write({ 'p/requirements.txt': '-i https://${ME}:${TOKEN}@a/simple\n' })
  const env = { PIP_INDEX_URL: 'https://b', ME: 'me', TOKEN: 'x' }
  expect(await listIndexes(env)).toEqual(['default https://b', 'extra https://a/simple'])
  expect(await listIndexes(env, { env: { ME: 'me' }, secrets: { TOKEN: 'shell' } })).toContain(
    'extra https://${ME}:${TOKEN}@a/simple',
  )
})

test("`uv run` gets the user's indexes after those of its project, and none of pip's", async () => {
  const index = (name: string, more = '') => `[[tool.uv.index]]\nurl = "https://${name}"\n${more}\n`
  write({
    'p/pyproject.toml': index('own') + index('torch', 'explicit = true') + index('all', 'default = true'),
  })
  const read = async (env = {}) => addUvIndexes((await find('uv run a.py', env)) ?? {}, {})
  expect(await read({ PIP_INDEX_URL: 'https://pip' })).toEqual({})
  expect(await read({ UV_INDEX: 'https://shell' })).toEqual({ UV_INDEX: 'https://shell' })
  write({ '.config/uv/uv.toml': 'index-url = "https://mirror"\n[[index]]\nurl = "https://user"' })
  expect(await read()).toEqual({ UV_INDEX: 'https://own https://user' })
  write({ 'p/pyproject.toml': '' })
  expect(addUvIndexes((await find('uv run a.py')) ?? {}, { UV_INDEX: 'https://given' })).toMatchObject({
    UV_INDEX: 'https://given',
    UV_EXTRA_INDEX_URL: 'https://user',
  })
  expect(await read()).toEqual({ UV_INDEX: 'https://user', UV_DEFAULT_INDEX: 'https://mirror' })
})

test('an unreadable pyproject.toml is named without its text', async () => {
  write({ 'p/pyproject.toml': '[[tool.uv.index]]\nurl = https://me:hunter2@a\n' })
  const notices: Notice[] = []
  const shell = { cwd: join(root, 'p'), env: { HOME: root, ...activated() } }
  await findEnvironment(shell, buildRequest('python'), undefined, (more) => notices.push(...more))
  expect(notices).toEqual([
    {
      code: 'environment.unread_indexes',
      text: expect.stringMatching(/^(?!.*hunter2).*pyproject\.toml .*line 2/),
    },
  ])
})

test('the tokens of URLs leave the record for variables, and a retry keeps only those that it needs', async () => {
  const origin = (url: string) => ({
    [`p/.venv/${SITE}/a-1.dist-info/direct_url.json`]: JSON.stringify({ url }),
  })
  write(origin('https://h/a.whl?token=first'))
  const secrets = new Map<string, string>()
  const given = {
    prefix: join(root, 'p/.venv'),
    indexes: [{ kind: 'extra' as const, url: 'https://h/Xk3fQ9zL/simple' }],
  }
  const environment = await new EnvironmentRecorder(() => 0).record(given, undefined, secrets)
  const urls = [
    unpack(installedSchema, environment.packages ?? '').packages[0]?.url ?? '',
    environment.indexes?.[0]?.url ?? '',
  ]
  expect(urls.join()).not.toMatch(/first|Xk3/)
  expect(urls.map((url) => restoreCredentials(url, Object.fromEntries(secrets)))).toEqual([
    'https://h/a.whl?token=first',
    'https://h/Xk3fQ9zL/simple',
  ])
  expect(() => restoreCredentials('https://h/${T}', {})).toThrow('--env T')

  const request = withUrlSecrets(
    buildRequest('python', { environment, secrets: { OWN: 'shell' } }),
    secrets.keys(),
  )
  expect(Object.values(request.secrets ?? {})).toEqual(['shell', 'store', 'store'])
  expect(Object.keys(withUrlSecrets(request, []).secrets ?? {})).toHaveLength(2)
  expect(withUrlSecrets({ ...request, environment: undefined }, [])).toMatchObject({
    secrets: { OWN: 'shell' },
  })
})

async function record(prefix: string, recorder = new EnvironmentRecorder(() => Number.MAX_SAFE_INTEGER)) {
  const { packages = '', local } = await recorder.record({ prefix: join(root, prefix) }, join(root, 'p'))
  return { ...unpack(installedSchema, packages), local: local && unpack(localPackagesSchema, local) }
}

test('a package of git keeps its commit and loses its token, and a loose path leads into the copy', async () => {
  const origin = {
    url: 'https://token@host/x.git',
    vcs_info: { vcs: 'git', commit_id: 'abc' },
    subdirectory: 'py',
  }
  write({
    [`p/.venv/${SITE}/My_Lib-1.0+g1.dist-info/direct_url.json`]: JSON.stringify(origin),
    [`p/.venv/${SITE}/easy-install.pth`]: `${root}/p\n`,
  })
  expect(await record('p/.venv')).toMatchObject({
    python: '3.12',
    packages: [
      { name: 'my-lib', url: 'git+https://host/x.git@abc#subdirectory=py' },
      { name: 'numpy', version: '2.1.0' },
    ],
    local: { files: [['site/populi-path-0.pth', '@populi-folder@']] },
  })
})

test('a legacy install is uploaded or named, and never looked up on an index', async () => {
  write({
    [`p/.venv/${SITE}/fork-1.0-py3.12.egg-info/installed-files.txt`]: '../fork.py\n../../../../bin/fork\n',
    [`p/.venv/${SITE}/fork.py`]: 'MINE = 1',
    'p/.venv/bin/fork': `#!${root}/p/.venv/bin/python\nmain()`,
    [`p/.venv/${SITE}/fast-2.egg-info/installed-files.txt`]: '../fast.so\n',
    [`p/.venv/${SITE}/new-1-py3.12.egg-info/top_level.txt`]: 'new\n',
    [`p/.venv/${SITE}/new/a.py`]: 'N = 1',
    [`p/.venv/${SITE}/zipped-2-py3.12.egg`]: 'replaced',
    [`p/.venv/${SITE}/zipped-3-py3.12.egg`]: 'PK',
    [`p/.venv/${SITE}/open-1-py3.12.egg/open/a.py`]: 'A = 1',
    [`p/.venv/${SITE}/easy-install.pth`]: './zipped-3-py3.12.egg\n./open-1-py3.12.egg\n',
  })
  expect(await record('p/.venv')).toMatchObject({
    packages: [{ name: 'numpy' }],
    local: {
      files: [
        ['site/fork.py', 'MINE = 1'],
        ['bin/fork', '#!/usr/bin/env python\nmain()'],
        ['site/new/a.py', 'N = 1'],
        ['site/new-1-py3.12.egg-info/top_level.txt', 'new\n'],
        ['site/open-1-py3.12.egg/open/a.py', 'A = 1'],
        ['site/populi-open.pth', 'open-1-py3.12.egg'],
        ['site/zipped-3-py3.12.egg', 'PK'],
        ['site/populi-zipped.pth', 'zipped-3-py3.12.egg'],
      ],
      absent: [expect.stringMatching(/^fast .*--use-pep517 fast==\d/)],
    },
  })
})

test('a legacy editable install keeps its scripts and metadata', async () => {
  const script = "# EASY-INSTALL-ENTRY-SCRIPT: 'my-old','console_scripts','old'\n"
  write({
    [`p/.venv/${SITE}/my-old.egg-link`]: `${root}/p/src\n../`,
    [`p/.venv/${SITE}/easy-install.pth`]: `${root}/p/src\n`,
    'p/src/my_old.egg-info/PKG-INFO': 'Name: my-old\n',
    'p/.venv/bin/old': script,
  })
  expect((await record('p/.venv')).local).toMatchObject({
    files: [
      ['site/my_old.egg-info/PKG-INFO', 'Name: my-old\n'],
      ['bin/old', script],
      ['site/populi-my-old.pth', '@populi-folder@/src'],
    ],
  })
})

test('the compiled modules of an editable install are found, also after its record is cached', async () => {
  write({
    [`p/.venv/${SITE}/mine.egg-link`]: `${root}/p\n.`,
    'p/src/mine/__init__.py': '',
    'p/build/other.so': '',
  })
  const recorder = new EnvironmentRecorder(() => Number.MAX_SAFE_INTEGER)
  const list = async () =>
    (await recorder.record({ prefix: join(root, 'p/.venv') }, join(root, 'p'))).extensions
  expect(await list()).toBeUndefined()
  write({ 'p/src/mine/_fast.so': '' })
  expect(await list()).toEqual(['src/mine/_fast.so'])
})

const matchesHome = async (part: 'files' | 'sources', home = 'a') =>
  matchesDigest(join(root, 'b'), await readDigest(join(root, home)), part)

test.each([
  ['p/_version.py', 500, 'generated'],
  ['p/git_version_info_installed.py', 3000, 'generated'],
  ['p/__config__.py', 5000, 'generated'],
  ['p/_fast.so', 9, 'generated'],
  ['p/_fast.cpp', 9, 'generated'],
  ['p.libs/libz-1f2e.so.1.3', 9, 'generated'],
  ['../../../bin/ruff', 9_000_000, 'generated'],
  ['p/version.py', 16_000, 'source'],
  ['p/conversion.py', 9, 'source'],
  ['p/config.py', 9, 'source'],
  ['p/vocabulary.json', 9, 'source'],
  ['../../../share/p/table.csv', 9, 'source'],
  ['../../../bin/p', 200, 'of the installer'],
  ['p/__pycache__/a.pyc', 9, 'of the installer'],
])('a file %s of %i bytes counts as: %s', async (path, size, kind) => {
  const same = [...'abc'].map((name) => `p/${name}.py,sha256=${name},90000\n`).join('')
  for (const name of ['a', 'b'])
    write({
      [`${name}/WHEEL`]: 'Tag: cp312-cp312-linux_x86_64\n',
      [`${name}/RECORD`]: `${same}${path},sha256=${name},${size}\n`,
    })
  expect([await matchesHome('files'), await matchesHome('sources')]).toEqual([
    kind === 'of the installer',
    kind !== 'source',
  ])
})

test('a wheel with wrong hashes has the files of home, whether or not they were corrected there', async () => {
  const hash = createHash('sha256').update('A = 1').digest('base64url')
  write({ 'a/RECORD': `six.py,sha256=${hash},5\n`, 'b/RECORD': 'six.py,sha256=old,4\n', 'six.py': 'A = 1' })
  for (const home of ['a', 'b']) expect(await matchesHome('files', home)).toBe(true)
})

test.each([
  [['macosx_14_0_arm64'], 'darwin-arm64', 'aarch64-apple-darwin'],
  [['macosx_10_9_universal2'], 'darwin-arm64', 'aarch64-apple-darwin'],
  [['macosx_10_9_x86_64'], 'darwin-arm64', 'x86_64-apple-darwin'],
  [['manylinux_2_17_x86_64', 'manylinux2014_x86_64'], 'linux-x64', 'x86_64-manylinux_2_17'],
  [['manylinux_2_27_aarch64.manylinux_2_28_aarch64'], 'linux-arm64', 'aarch64-manylinux_2_28'],
  [['linux_x86_64'], 'linux-x64', 'x86_64-manylinux_2_17'],
])('uv finds the wheel for %j on %s with the platform %s', async (tags, home, expected) => {
  write({ 'a/RECORD': '', 'a/WHEEL': tags.map((tag) => `Tag: cp312-cp312-${tag}\n`).join('') })
  const { platformTag } = parseDigest(await readDigest(join(root, 'a')))
  expect(listPlatforms(home, platformTag)[0]?.platform).toBe(expected)
})

test('pip is compared unless it came with the environment', async () => {
  const info = `p/.venv/${SITE}/pip-23.0.1.dist-info`
  write({ [`${info}/RECORD`]: 'pip/__init__.py,sha256=patched,9\n', 'p/.venv/bin/activate.csh': '' })
  const readAt = async (seconds: number) => {
    utimesSync(join(root, info), seconds, seconds)
    return (await record('p/.venv')).packages.find(({ name }) => name === 'pip')?.digest
  }
  expect([await readAt(1), await readAt(2 ** 32)]).toEqual([undefined, expect.any(String)])
})

test('packages that overwrite each other keep the order of their installation', async () => {
  for (const [name, time] of Object.entries({ a: 2, b: 1 })) {
    write({ [`p/.venv/${SITE}/${name}-1.dist-info/RECORD`]: `cv2/cv2.so,sha256=${name},1\r\n` })
    utimesSync(join(root, `p/.venv/${SITE}/${name}-1.dist-info`), time, time)
  }
  expect((await record('p/.venv')).overlapping).toEqual(['b', 'a'])
})

test('a file that was edited after its installation is recorded, also after the record is cached', async () => {
  const hash = createHash('sha256').update('A = 1').digest('base64url')
  write({
    [`p/.venv/${SITE}/six-1.dist-info/RECORD`]: `six.py,sha256=${hash},5\n`,
    [`p/.venv/${SITE}/six.py`]: 'A = 1',
  })
  const recorder = new EnvironmentRecorder(() => Number.MAX_SAFE_INTEGER)
  expect((await record('p/.venv', recorder)).edits).toBeUndefined()
  write({ [`p/.venv/${SITE}/six.py`]: 'A = 22' })
  expect((await record('p/.venv', recorder)).edits).toEqual([['six.py', 'A = 22']])
})

test('an edited data file is recorded apart from the modules, and a certificate is not', async () => {
  const hash = createHash('sha256').update('1').digest('base64url')
  const paths = ['six/cfg/default.yaml', 'six/same.json', 'six/cacert.pem', 'six-1.dist-info/LICENSE.txt']
  write({
    [`p/.venv/${SITE}/six-1.dist-info/RECORD`]: paths.map((path) => `${path},sha256=${hash},1\n`).join(''),
    ...Object.fromEntries(
      paths.map((path) => [`p/.venv/${SITE}/${path}`, path.includes('same') ? '1' : '22']),
    ),
  })
  const { edits, dataEdits } = await record('p/.venv')
  expect([edits, dataEdits]).toEqual([undefined, [['six/cfg/default.yaml', '22']]])
})

test.each([
  ['source other/bin/activate', true],
  ['. "$HOME/p/other/bin/activate" >/dev/null', true],
  ['source ~/base/etc/profile.d/conda.sh\nconda activate other', true],
  ['conda activate other', false],
  ['source ~/base/etc/profile.d/conda.sh\nconda activate authors', false],
  ['if false; then source other/bin/activate; fi; false', false],
  ['source other/bin/activate || true', false],
  ['source ~/p/.venv/bin/activate', false],
])('on a worker that has only the first environment, %j ends the script: %s', async (line, ends) => {
  const script = `source .venv/bin/activate\n${line}\necho trained`
  write({ 'p/a.sh': script, 'p/other/pyvenv.cfg': '', '.conda/environments.txt': `${root}/p/other\n` })
  const { otherActivations } = (await find('bash a.sh')) ?? {}
  const layer = join(root, 'layer')
  writeLayer(layer, { base: '', isConda: true, python: '3', files: [], folder: '', layer, otherActivations })
  const env = { HOME: layer, PATH: '/usr/bin:/bin', BASH_ENV: join(layer, ACTIVATION_GUARD) }
  write({ 'layer/a.sh': script })
  const { status, stdout, stderr } = spawnSync('bash', ['a.sh'], { cwd: layer, env, encoding: 'utf8' })
  expect([status, stdout, stderr.includes('--environment')]).toEqual(
    ends ? [1, '', true] : [0, 'trained\n', false],
  )
})

test('an included requirements file gives its index, and a package of its wheel folder is uploaded', async () => {
  write({
    'p/requirements.txt': '-r requirements/base.txt\n',
    'p/requirements/base.txt':
      '-r ../requirements.txt\n--extra-index-url https://corp\n--find-links wheels\n',
    'p/wheels/own-1.0-py3-none-any.whl': '',
    'p/wheels/numpy-2.1.0-cp312-cp312-manylinux2014_x86_64.whl': '',
    [`p/.venv/${SITE}/own-1.0.dist-info/RECORD`]: 'own.py,,\n',
    [`p/.venv/${SITE}/own.py`]: 'X = 1',
  })
  const found = (await find('python', activated())) ?? {}
  expect(found.indexes).toContainEqual({ kind: 'extra', url: 'https://corp' })
  const { packages = '', local = '' } = await new EnvironmentRecorder(() => 0).record(found, join(root, 'p'))
  expect(unpack(installedSchema, packages).packages).toMatchObject([{ name: 'numpy' }])
  expect(unpack(localPackagesSchema, local).files).toContainEqual(['site/own.py', 'X = 1'])
})

test("conda's own Python packages are not taken from PyPI", async () => {
  const meta = (name: string, more: object) =>
    JSON.stringify({
      name,
      version: '1',
      build: 'b',
      md5: 'm',
      url: `https://c/t/secret/ch/linux-64/${name}.conda`,
      ...more,
    })
  write({
    'base/lib/python3.12/os.py': '',
    'base/conda-meta/a.json': meta('a', { depends: ['z >=1'], files: [`${SITE}/a-1.dist-info/RECORD`] }),
    'base/conda-meta/z.json': meta('z', {}),
    [`base/${SITE}/a-1.dist-info/direct_url.json`]: '{"url": "file:///croot/a"}',
    [`base/${SITE}/b-2.dist-info/METADATA`]: '',
  })
  expect(await record('base')).toMatchObject({
    conda: [{ url: 'https://c/ch/linux-64/a.conda#m', role: 'root' }, { name: 'z' }],
    packages: [{ name: 'b' }],
    local: undefined,
  })
})

test('a folder that is no environment is refused', async () => {
  await expect(record('p')).rejects.toMatchObject({ code: 'environment.unreadable' })
})

test("a worker refuses a record that would add an option or a line to an installer's input, or leave the layer", () => {
  for (const one of [{ name: '-e' }, { version: '1\n--index-url x' }, { url: 'file:///etc' }]) {
    const packages = [{ name: 'a', version: '1', ...one }]
    expect(() => unpack(installedSchema, pack({ python: '3.12', platform: '', packages }))).toThrow(
      'malformed',
    )
  }
  for (const path of ['../x.py', '/x.py', 'a/../../x.py'])
    expect(() =>
      unpack(installedSchema, pack({ python: '3.12', platform: '', packages: [], edits: [[path, '']] })),
    ).toThrow('malformed')
  for (const path of ['site/../../x', '/etc/x', 'bin'])
    expect(() => unpack(localPackagesSchema, pack({ files: [[path, '']], sources: [], absent: [] }))).toThrow(
      'malformed',
    )
})

test.each([
  ['absent', undefined, 'absent is not among them'],
  ['absent', 'environment_not_built', undefined],
  ['numpy', undefined, undefined],
  ['mine._fast', undefined, undefined],
])('the hint for the missing module %s with the advice %s is: %s', (name, advice, expected) => {
  write({ [`p/.venv/${SITE}/numpy/__init__.py`]: '' })
  const hint = findFailureHint(
    { cwd: join(root, 'p'), env: {} },
    buildRequest('python a.py', { environment: { prefix: join(root, 'p/.venv') } }),
    `ModuleNotFoundError: No module named '${name}'`,
    [],
    { advice },
  )
  expect(hint).toEqual(expected && expect.stringContaining(expected))
})

test('a failure for the lack of node_modules gives the line of a setup', () => {
  write({ 'p/package-lock.json': '' })
  const hint = findFailureHint(
    { cwd: root, env: {} },
    buildRequest('node a'),
    "Error: Cannot find module 'zod'",
    [],
  )
  expect(hint).toContain('`setup = "npm ci"` in populi.project.toml')
})

test.each([
  ['npm run build', /^npm install /],
  ['node bin/a.mjs', /^! command -v npm .*npm install /],
  ['node_modules/.bin/tsc', /npm install /],
  ['npm ci', undefined],
  ['python node', undefined],
])('beside node_modules, `%s` has the setup %s', (line, run) => {
  write({ 'p/package.json': '{}' })
  expect(withNodePackages(buildRequest(line)).folder?.setup).toBeUndefined()
  write({ 'p/node_modules/a/index.js': '' })
  expect(withNodePackages(buildRequest(line)).folder?.setup).toEqual(
    run && { run: expect.stringMatching(run), when: ['package.json'], isAutomatic: true },
  )
})

const hasGit = spawnSync('git', ['--version']).status === 0

test.runIf(hasGit).each([
  ['node_modules/a/index.js', false],
  ['node_modules/@a/b/index.js', false],
  ['node_modules/a.js', false],
  ['packages/b/node_modules/a/index.js', false],
  ['node_modules/.gitkeep', true],
])('if git tracks %s, a command of Node.js gets a setup: %s', (path, isGiven) => {
  write({ 'p/package.json': '{}', 'p/node_modules/other/index.js': '', [`p/${path}`]: '' })
  execSync(`git init -q && git add ${path}`, { cwd: join(root, 'p') })
  expect(withNodePackages(buildRequest('node a')).folder?.setup !== undefined).toBe(isGiven)
})

test.each(['node_modules', 'node_modules/', './node_modules/a'])('--with %s rules out a setup', (path) => {
  write({ 'p/package.json': '{}', 'p/node_modules/a/index.js': '' })
  const folder = { path: join(root, 'p'), also: [path], deletes: false }
  expect(withNodePackages(buildRequest('node a', { folder })).folder?.setup).toBeUndefined()
})

test('a failure in a build folder of this machine names the fix', () => {
  write({ 'p/build/CMakeCache.txt': '', 'p/.git/HEAD': '' })
  const cwd = join(root, 'p')
  const leftOut = [{ path: 'build', because: 'machine', by: '--keep' } as const]
  const missing = 'make: *** build: No such file or directory.  Stop.'
  expect(findFailureHint({ cwd, env: {} }, buildRequest('make -C build'), missing, leftOut)).toContain(
    '`--with build`',
  )
})
