import { expect, it, onTestFinished } from 'vitest'
import { untilConnected } from './support/conditions.ts'
import { TestMesh } from './support/mesh.ts'
import { UserShell } from './support/user-shell.ts'

/** Writes the files of a browser login, as huggingface_hub 2.10.0 does. */
const logIn = (token: string, hoursLeft: number): string => `mkdir -p ../hub; printf ${token} >../hub/token
  printf '[oauth-ada]\\nhf_token = ${token}\\nrefresh_token = madeUpRefresh\\nexpires_at = %s\\n\\n' $(($(date +%s) + ${hoursLeft} * 3600)) >../hub/stored_tokens`

it('2 real nodes: a Hugging Face login is named before it expires, and is refused afterwards', async () => {
  const mesh = await TestMesh.form(['desk', 'laptop'])
  onTestFinished(() => mesh.end())
  await untilConnected(mesh.nodes)
  const user = new UserShell(mesh.get('laptop'), { POPULI_INPUTS: 'all', HF_HOME: '../hub' })
  const run = (options = '') => `populi run --files --on desk ${options} -- sh run.sh`
  await user.does(`echo 'import transformers' >train.py; ${logIn('hf_firstMadeUpToken', 50)}
    echo 'echo "$HF_TOKEN" | cut -c4-8; env | grep madeUpRefresh; true' >run.sh`)
  const first = await user.does('populi submit --files --on desk -- sh run.sh')
  expect(first.err).toContain('login expires in 2 d')
  expect((await user.does(`populi wait ${first.out}; populi retry ${first.out}`)).err).toContain(
    'expires in 2 d',
  )

  await user.does(logIn('hf_firstMadeUpToken', -1))
  for (const command of [run(), `populi retry ${first.out}`, `populi retry --same-code ${first.out}`]) {
    const { code, out, err } = await user.type(command)
    expect([code, out, err]).toEqual([2, '', expect.stringMatching(/expired 1 h.*`hf auth whoami`/s)])
    expect(err).not.toMatch(/madeUp/i)
  }
  expect(await user.does(run('--env HF_TOKEN='))).toMatchObject({ out: '', err: '' })
  await user.does(`populi retry --env HF_TOKEN= ${first.out}`)

  await user.does(logIn('hf_otherMadeUpToken', 30 * 24))
  expect(await user.does(run())).toMatchObject({ out: 'other', err: '' })
  expect(await user.out(`HF_PROFILE=ada HF_TOKEN=hf_shellMadeUpToken ${run()}`)).toBe('other')
})
