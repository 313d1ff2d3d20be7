/**
 * Trained models behind two real nodes. These tests run on request: after `bootstrap/testbeds/models/install-real.sh model` and
 * `bootstrap/testbeds/models/install-whisper.sh`, and with espeak-ng.
 */
import { spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { llamaCommand, ollamaSays, TOOLS, toolPath } from '../../bootstrap/testbeds/models/real-servers.ts'
import { PATIENT } from './support/conditions.ts'
import { TestMesh } from './support/mesh.ts'
import { pythonSays } from './support/model-clients.ts'
import { addressOf, modelsEnv, placesOf } from './support/models.ts'

const [SMOL, WHISPER] = [join(TOOLS, 'smollm2.gguf'), join(TOOLS, 'whisper-tiny.bin')]
const hasTools = existsSync(SMOL) && existsSync(WHISPER) && spawnSync('espeak-ng', ['--version']).status === 0

/** SmolLM2 was not trained for tools. With this template, it imitates an earlier call of the conversation. */
const TEMPLATE = `{%- if tools %}<|im_start|>system
You can call these functions: {% for tool in tools %}{{ tool | tojson }}
{% endfor %}Call one as <tool_call>
{"name": NAME, "arguments": ARGUMENTS}
</tool_call><|im_end|>
{% endif %}
{%- for message in messages %}<|im_start|>{{ message.role }}
{{ message.content or '' }}
{%- for call in message.tool_calls or [] %}<tool_call>
{"name": "{{ call.function.name }}", "arguments": {{ call.function.arguments | tojson }}}
</tool_call>{% endfor %}<|im_end|>
{% endfor %}
{%- if add_generation_prompt %}<|im_start|>assistant
{% endif %}`

const TOOL_LOOP = `
import ollama
def weather(city: str):
    """Tells the weather in a city."""
    return {"Rome": "snow"}[city]
messages = [
    {"role": "user", "content": "Weather in Oslo?"},
    {"role": "assistant", "tool_calls": [{"function": {"name": "weather", "arguments": {"city": "Oslo"}}}]},
    {"role": "tool", "tool_name": "weather", "content": "rain"},
    {"role": "assistant", "content": "The weather in Oslo: rain."},
    {"role": "user", "content": "Weather in Rome?"},
]
chat = dict(model="smol", tools=[weather], options={"temperature": 0, "num_predict": 40})
[asking] = [part.message for part in ollama.chat(messages=messages, stream=True, **chat) if part.message.tool_calls]
result = weather(**asking.tool_calls[0].function.arguments)
messages += [asking, {"role": "tool", "tool_name": "weather", "content": result}]
print(ollama.chat(messages=messages, **chat).message.content)
`

describe.skipIf(!hasTools)('2 real nodes with trained models that desk starts', () => {
  let folder: string
  let mesh: TestMesh
  let url: string

  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'populi-trained-'))
    const template = join(folder, 'tools.jinja')
    await writeFile(template, TEMPLATE)
    const commands = {
      smol: llamaCommand(
        '--model',
        SMOL,
        '--chat-template-file',
        template,
        '--temp',
        '0',
        '--n-predict',
        '40',
      ),
      whisper: [
        ...[toolPath('whisper-server'), '--model', WHISPER, '--threads', '1', '--audio-ctx', '512'],
        ...['--inference-path', '/v1/audio/transcriptions'],
      ],
    }
    const ofDesk = {
      POPULI_MODELS_SHARE: 'on',
      POPULI_MODELS_START: Object.entries(commands)
        .map(([name, command]) => `${name}=${JSON.stringify({ command: [...command, '--port', '$PORT'] })}`)
        .join('\n'),
    }
    mesh = await TestMesh.form(['laptop', 'desk'], (name) => ({
      ...modelsEnv(),
      POPULI_LEASE_TTL_MS: '120000',
      ...(name === 'desk' ? ofDesk : { POPULI_MODELS_ALIASES: 'whisper-1=whisper' }),
    }))
    url = await addressOf(mesh.get('laptop'))
    await vi.waitFor(
      async () => expect(await placesOf(mesh.get('laptop'), 'smol')).toEqual({ desk: 'stopped' }),
      PATIENT,
    )
  })

  afterAll(async () => {
    await mesh?.end()
    await rm(folder, { recursive: true, force: true })
  })

  it("ollama's command line chats with llama-server, and gets JSON if it asks for it", async () => {
    const question = 'What is the capital of France?'
    expect(await ollamaSays(folder, url, 'run', 'smol', question)).toContain('Paris')
    // The model is too small to end its object.
    expect(await ollamaSays(folder, url, 'run', 'smol', '--format', 'json', question)).toMatch(/^\{\s*"/)
  })

  it("ollama's Python client gets a tool call from a stream, and the model uses the result", async () =>
    expect(await pythonSays(url, TOOL_LOOP)).toContain('snow'))

  it("OpenAI's client transcribes speech with whisper.cpp", async () => {
    const file = join(folder, 'speech.wav')
    spawnSync('espeak-ng', ['-s', '140', '-w', file, 'Today we are going to the beach.'])
    const create = `openai.OpenAI(max_retries=0).audio.transcriptions.create`
    const script = `import openai; print(${create}(model="whisper-1", file=open("${file}", "rb")).text)`
    expect(await pythonSays(url, script)).toContain('going to the beach')
  })
})
