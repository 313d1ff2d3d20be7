import { type ErrorEntry, entry } from '../error-entry.ts'

/** Errors about copying models between machines. */
export const MODEL_COPIES_ERRORS = {
  'models.not_there': entry(
    '{node} has no model "{model}"',
    404,
    3,
    'check that its model server runs; `populi models` lists the models of all machines',
  ),
  'models.not_shared': entry(
    '{node} does not share its models',
    403,
    4,
    'run `populi models share on` on {node}, or type the command there',
  ),
  'models.ambiguous': entry(
    '{model} is a different model on {one} than on {other}',
    409,
    2,
    'name the source, as in `populi models copy {model}@{one} {target}`',
  ),
  'models.name_taken': entry(
    '{node} has a different model named {model} (it differs in: {parts})',
    409,
    4,
    '`populi models copy {model}@{source} {node} --replace` replaces it; to keep it, first run `ollama cp {model} NEW-NAME` on {node}',
  ),
  'models.copy_running': entry(
    '{node} is already receiving {model} from {source}',
    409,
    5,
    'wait for that copy, or end it with `populi models cancel {model} {node}`, and then try again',
  ),
  'models.not_offered': entry(
    '{node} does not offer {model} for this copy any more',
    409,
    5,
    'run the command again',
  ),
  'models.changed': entry(
    '{model} was deleted or changed on {source} during the copy',
    409,
    4,
    'run the command again if `ollama list` on {source} still shows it',
  ),
  'models.copy_stalled': entry(
    'the copy of {model} from {source} to {node} has made no progress for {minutes} minutes',
    504,
    5,
    'check both machines with `populi nodes`, and run the command again',
  ),
  'models.not_copyable': entry(
    '{model} on {node} cannot be copied: {why}',
    409,
    4,
    'download it on the other machine, or copy its files with `populi cp PATH NODE:`',
  ),
  'models.is_file': entry(
    '{model} on {node} is a file of llama-server, and only the models of ollama are copied by name',
    409,
    4,
    '`{command}` copies it; add the file of `--mmproj` if the server has one',
  ),
  'models.no_ollama': entry(
    'no ollama runs on {node} to receive {model}',
    409,
    4,
    'start ollama there, and add its port to `models.servers` if that is not 11434; for another server, `{command}` copies the weights as a GGUF file',
  ),
  'models.store_forbidden': entry(
    "populi on {node} runs as {user}, who may not {action} {path} in ollama's model store",
    403,
    4,
    'run `{command}` on {node}, and try again',
  ),
  'models.store_unreadable': entry(
    "populi on {node} cannot read {path} in ollama's model store: {reason}",
    409,
    4,
    'if ollama runs in a container, mount its store at the same path inside and outside and set OLLAMA_MODELS to it; otherwise download the model on {node} again',
  ),
  'models.store_unknown': entry(
    'ollama on {node} (version {version}) stores {model} in a layout that populi does not know: {why}',
    409,
    4,
    'update populi on {node}, or download the model on the other machine',
  ),
  'models.ollama_incompatible': entry(
    'ollama on {node} (version {version}) cannot take {model}: {why}',
    409,
    4,
    'install on {node} the version that `ollama --version` shows on {source}, or change the model',
  ),
  'models.no_copy': entry(
    '{node} is not receiving "{model}"',
    404,
    3,
    '`populi models copies` lists the running copies',
  ),
  'models.copy_cancelled': entry(
    'the copy of {model} was cancelled from {by}',
    409,
    1,
    'run the command again to send the missing files',
  ),
  'models.damaged': entry(
    'the file {path} of {model} on {node} does not match its checksum',
    409,
    6,
    'remove the model with `ollama rm {model}` on {node}, and download it again',
  ),
  'models.no_space': entry(
    "{model} needs {needed} on {node}, but the disk of ollama's store {free}",
    507,
    6,
    'free some space on {node}, for example with `ollama rm`, and try again',
  ),
  'models.not_imported': entry(
    'ollama on {node} has not accepted {model}: {why}',
    502,
    5,
    'check that ollama runs there and has free space, and read its log; the same command then sends only the missing files',
  ),
  'models.pull_where': entry(
    'the model proxy does not answer POST /api/pull without the name of a machine',
    404,
    3,
    '`ollama pull {model}@NODE` copies the model to that machine; to download it from the internet, ask ollama at its own port',
  ),
  'models.pull_forbidden': entry(
    'only programs on this machine may copy models through the model proxy, and no web pages or holders of its token',
    403,
    4,
    'run `populi models copy {model} {node}`',
  ),
} as const satisfies Record<string, ErrorEntry>
