import { spawnSync } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, test } from 'vitest'
import type { CliIo } from '../../../src/cli/index.ts'
import { ACCELERATE_HOOK } from '../../../src/features/environments/node/accelerate-hook.ts'
import { readLogins } from '../../../src/features/inputs/cli/retries.ts'
import { temporaryFolder } from '../../node/control/harness.ts'

type Texts = Record<string, string>

async function createHome(files: Texts): Promise<string> {
  const home = await temporaryFolder()
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(home, path)), { recursive: true })
    writeFileSync(join(home, path), text)
  }
  return home
}

const NETRC = `# mine
machine github.com login machine password git
machine api.wandb.ai
  login user
  password public

machine wandb.example.org:8080 login user password "own key"
default login a password any
`
const OWN_SERVER = '[default]\nbase_url = https://wandb.example.org:8080\n'
const ACCELERATE = '.cache/huggingface/accelerate/default_config.yaml'

test.each<[string, Texts, Texts, Texts]>([
  ['no files', {}, {}, {}],
  ['a token', { '.cache/huggingface/token': 'hf_a\r\n' }, {}, { HF_TOKEN: 'hf_a' }],
  ['XDG_CACHE_HOME', { 'c/huggingface/token': 'hf_a' }, { XDG_CACHE_HOME: '~/c' }, { HF_TOKEN: 'hf_a' }],
  ['HF_HOME', { 'h/token': 'hf_a' }, { HF_HOME: '$HOME/h', XDG_CACHE_HOME: '/c' }, { HF_TOKEN: 'hf_a' }],
  ['a token in the shell', { t: 'hf_a' }, { HF_TOKEN_PATH: '~/t', HF_TOKEN: 'hf_b' }, { HF_TOKEN: 'hf_b' }],
  [
    'a profile',
    { '.cache/huggingface/stored_tokens': '[a]\nhf_token = hf_a\n\n[oauth-b]\nhf_token = hf_b\n' },
    { HF_PROFILE: 'b' },
    { HF_TOKEN: 'hf_b' },
  ],
  [
    'a damaged file of tokens',
    {
      '.cache/huggingface/stored_tokens':
        'hf_x\n[__proto__]\n[oauth-b]\nhf_token = hf_b\nexpires_at = soon\n',
    },
    { HF_PROFILE: 'b' },
    { HF_TOKEN: 'hf_b' },
  ],
  [
    'settings that were written by hand',
    { 'project/wandb/settings': '[default]\r\n# entity = old\r\nMode: offline\r\n[constructor]\nkeys = 1\n' },
    {},
    { WANDB_MODE: 'offline' },
  ],
  ['a .netrc', { '.netrc': NETRC }, {}, { WANDB_API_KEY: 'public' }],
  ['a .netrc of other hosts', { '.netrc': NETRC.replace('api.wandb', 'other') }, {}, {}],
  [
    'a server of its own',
    { n: NETRC, '.config/wandb/settings': OWN_SERVER },
    { NETRC: '~/n' },
    { WANDB_API_KEY: 'own key', WANDB_BASE_URL: 'https://wandb.example.org:8080' },
  ],
  [
    'a project that names another host',
    { '.netrc': NETRC, 'project/wandb/settings': '[default]\nbase_url = https://github.com\n' },
    {},
    { WANDB_BASE_URL: 'https://github.com' },
  ],
  [
    '`wandb offline`',
    {
      '.config/wandb/settings': '[default]\nmode = online\nentity = lab\n',
      'project/wandb/settings': '[default]\nmode = offline\n',
    },
    {},
    { WANDB_MODE: 'offline', WANDB_ENTITY: 'lab' },
  ],
  [
    'accelerate without settings',
    { [ACCELERATE]: "fsdp_config: {}\nmixed_precision: 'no'\nuse_cpu: true\n" },
    {},
    {},
  ],
  [
    'accelerate',
    {
      [ACCELERATE]:
        "dynamo_config:\n  dynamo_backend: INDUCTOR\nfsdp_config:\n  fsdp_version: 2\ngpu_ids: '3'\nmixed_precision: bf16\n",
    },
    {},
    {
      POPULI_ACCELERATE_FLAGS: '--mixed_precision=bf16 --dynamo_backend=inductor',
      POPULI_ACCELERATE_UNSENT: 'fsdp_config',
    },
  ],
])('the logins of a home with %s', async (_, files, env, expected) => {
  const HOME = await createHome(files)
  expect(await readLogins({ env: { HOME, ...env }, cwd: join(HOME, 'project') } as unknown as CliIo)).toEqual(
    expected,
  )
})

const hasPython = spawnSync('python3', ['--version']).status === 0

test.runIf(hasPython).each([
  ['accelerate launch t.py', 'launch --added t.py'],
  ['accelerate-launch --multi_gpu t.py --config_file c', '--added --multi_gpu t.py --config_file c'],
  ['accelerate launch -m t --cpu', 'launch --added -m t --cpu'],
  [
    'accelerate launch --num_processes 2 --config_file c t.py',
    'launch --num_processes 2 --config_file c t.py',
  ],
  ['accelerate env', 'env'],
  ['other launch', 'launch'],
])('with the hook, `%s` has the arguments `%s`', async (command, expected) => {
  const [program = '', ...words] = command.split(' ')
  const script = 'import site, sys; site.addsitedir("."); print(*sys.argv[1:])'
  const cwd = await createHome({ ...ACCELERATE_HOOK, [program]: script })
  const env = { ...process.env, POPULI_ACCELERATE_FLAGS: '--added' }
  expect(spawnSync('python3', [program, ...words], { cwd, env, encoding: 'utf8' }).stdout.trim()).toBe(
    expected,
  )
})
