import { type ErrorEntry, entry } from '../error-entry.ts'

/** The part of the error registry about models. */
export const MODELS_ERRORS = {
  'models.off': entry('the model proxy of this machine is off', 503, 4, 'run `populi models on`'),
  'models.unknown': entry(
    'no machine that can be reached offers the model "{model}"; the models are: {known}',
    404,
    3,
    'check the name; if it is right, run `populi models share on` on the machine that has it, which also says what is wrong there',
  ),
  'models.unavailable': entry(
    'no server can answer for {model} now ({why})',
    503,
    5,
    'try again later; `populi models {model}` shows every server',
  ),
  'models.refused': entry(
    '{node} does not take the request: {why}',
    503,
    5,
    '`populi models` shows which servers can answer',
  ),
  'models.start_impossible': entry(
    'this node cannot start the server of `[models.start.{name}]`, because a Mac runs no commands',
    400,
    2,
    'remove that table from populi.toml, start the server yourself, and share it with `populi models share on`',
  ),
  'models.barred': entry(
    '{node} is {how}, so no requests for models go to it or come from it',
    403,
    4,
    '`populi admin orders` shows the order',
  ),
  'models.needs_ollama': entry(
    'only ollama answers {path}, and {model} is on another kind of server',
    404,
    3,
    "let your program use OpenAI's interface, which is under /v1 at the same address",
  ),
  'models.server_failed': entry(
    'the model server at {server} has failed: {why}',
    502,
    5,
    'send the request again; the log of that server may tell the cause',
  ),
  'models.not_started': entry(
    'the server for {model} has not started on {node}: {why}',
    502,
    1,
    '`populi logs {taskId}` on {node} shows its output, and `[models.start]` in populi.toml there has its command',
  ),
  'models.not_fetched': entry(
    'the server for {model} has not started on {node}, because {source} was not fetched: {why}',
    502,
    1,
    '{next}',
  ),
  'models.no_helpers': entry(
    'the server for {model} on {node} needs {needed}, and too few can help ({why})',
    503,
    4,
    'change that, or `helpers` of this model in populi.toml on {node}',
  ),
  'models.helper_beside_guest': entry(
    'tasks of the guest {guest} could leave their sandbox through the port of a helper',
    403,
    4,
    'if you trust it, type `populi guests trust {guest}` on {node}',
  ),
  'models.helper_lost': entry(
    'the server for {model} was stopped on {node}, because its helper on {helper} {why}',
    502,
    5,
    'send the request again, which starts the server again',
  ),
  'models.helper_exposed': entry(
    'the helper for {model} was stopped on {helper}, because it listens beyond loopback, where anybody could run programs through it',
    502,
    4,
    'take `--host` out of `helpers.command` in populi.toml on {node}, and run `populi models on` there',
  ),
  'models.machine_lost': entry(
    '{node} was lost before its answer was complete',
    502,
    5,
    'send the request again, and another server takes it if there is one',
  ),
  'models.busy': entry(
    'too many requests for models are open, or their bodies are too large together',
    429,
    5,
    'send fewer requests at the same time',
  ),
  'models.form_too_large': entry(
    'the uploaded form has {got}, but the limit is {max}',
    413,
    4,
    'send a smaller file; `ffmpeg -i FILE -ac 1 -ar 16000 speech.mp3` shrinks a recording to about 11 MB for each hour',
  ),
  'models.no_route': entry(
    'the model proxy does not answer {route}',
    404,
    3,
    'the routes of OpenAI are under /v1; to download, change or delete a model, ask its server at its own port',
  ),
  'models.website': entry(
    'pages and apps from {origin} may not use the models',
    403,
    4,
    'if you trust it, add it to `models.origins` in populi.toml and run `populi models on`',
  ),
  'models.foreign_host': entry(
    'the model proxy does not answer under the name "{host}"',
    403,
    4,
    'use localhost or 127.0.0.1; behind a proxy, start the node with POPULI_MODELS_TOKEN',
  ),
  'models.wrong_token': entry(
    'the request has no valid token',
    401,
    4,
    'give your program the value of POPULI_MODELS_TOKEN as its API key',
  ),
  'models.loop': entry(
    "a node took another node's model proxy for a model server",
    508,
    4,
    'remove this address from `models.servers`',
  ),
  'models.not_listening': entry(
    'the model proxy cannot be opened at {address}: {why}',
    503,
    5,
    'the node keeps trying; for another address, change `models.listen` in populi.toml and run `populi models on`',
  ),
} as const satisfies Record<string, ErrorEntry>
