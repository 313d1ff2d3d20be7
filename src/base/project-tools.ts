const NO_NODE_MODULE = /Cannot find (module|package) '[^./]|^sh: .*not found$/m

/** Everything that `--files` knows about other programs by their names (ADR 0118). */
export const PROJECT_TOOLS = {
  /** CMake and Meson write the absolute paths of the sources into this file of a build folder. */
  buildCaches: ['CMakeCache.txt', 'meson-info/meson-info.json'],
  /** A folder with one of these has sources, so it is more than a build folder. */
  buildSources: ['CMakeLists.txt', 'meson.build'],
  /** The usual places of build folders that are not directly in the project. */
  buildParents: /^(build|out)/,
  objectFiles: /\.(o|obj)$/,
  /** The files in `site-packages` through which pip, uv, Poetry and Hatch lead to the sources of an editable install. */
  editableFiles: /\.(pth|egg-link)$|editable.*\.py$/,
  editableInstall: /\binstall\b[^;&|]*\s(-e|--editable)\b/,
  /** The Python environments in a home folder, besides those on `PATH` and those in conda's list. */
  environments: ['*', '.*', '{.virtualenvs,.venvs,venvs,.pyenv/versions,.cache/pypoetry/virtualenvs}/*'],
  condaEnvironmentList: '.conda/environments.txt',
  /** MLflow stores the absolute path of every artifact, and its client at home looks there. */
  trackerStores: ['mlruns', 'mlflow.db'],
  /** Output folders of trackers and package builders, which no later command reads. */
  neverInputs: /(^|\/)(mlruns|wandb|[^/]+\.egg-info)(\/|$)/,
  /** The files in which dotenv and Compose look for secrets, without their templates. */
  envFiles: /(^|\/)\.env(\.[^/]+)?(?<!\.(example|sample|template|dist|defaults))$/,
  /** Keys and logins by their usual names. */
  credentialFiles:
    /(^|\/)(\.envrc|\.netrc|\.pypirc|\.npmrc|id_(rsa|ed25519|ecdsa)|kaggle\.json|[^/]*\.(pem|key|p12|pfx)|([^/]*[._-])?(secrets?|credentials?|key|service[_-]account)\.(json|ya?ml|toml|txt))$/i,
  /** DVC's locks, and the refs that it uses while an experiment runs. */
  scratchFolder: '.dvc/tmp',
  scratchRefs: 'refs/exps/exec/',
  trackerDatabase: 'mlflow.db',
  /** How Optuna and MLflow are given a database. Two copies of one cannot be merged. */
  databaseUrl: /\bsqlite:\/\/\/(\w[\w./-]*)/g,
  trackerName: /\bmlflow\b/i,
  /** The data file of coverage.py has absolute paths, and a report at home needs the sources there. */
  coverageCommand: /(^|[\s/])coverage run\b|\s--cov\b/,
  trackerServerVariable: 'MLFLOW_TRACKING_URI',
  dependencyFiles: /^(requirements.*\.txt|pyproject\.toml|setup\.(py|cfg)|(environment|conda)\.ya?ml)$/,
  /** The default of `setup-when`. */
  lockFiles:
    /^(requirements.*\.txt|pyproject\.toml|(environment|conda-lock)\.ya?ml|(uv|poetry|pdm|pixi|Pipfile|yarn|bun|Gemfile|composer|renv)\.lock|package(-lock)?\.json|pnpm-lock\.yaml|Manifest\.toml)$/,
  /** Besides the lock files, these can have the address of an index or repository, with its password. */
  installerFiles:
    /(^|\/)((constraints|reqs|[^/]*requirements)[^/]*\.(txt|in)|req(uirement)?s\/[^/]+\.(txt|in)|(uv|pixi|pdm|poetry|auth|pylock(\.[^/]+)?)\.toml|(conda|env(ironment)?)([-_.][^/]*)?\.ya?ml|[^/]+\.lock|pip\.(conf|ini)|Pipfile|setup\.(cfg|py)|\.(npmrc|yarnrc(\.yml)?|(conda|mamba)rc|gitmodules|git\/config))$/,
  /** Tools generate these beside the sources, and git often ignores them: the version of Python, translations, and modules. */
  generatedInputs: /^(\.python-version|_version\.py|.+(\.mo|_pb2(_grpc)?\.py|\.(cpython-[^.]+|abi3)\.so))$/,
  /** For each of these files: the setup that installs its packages, and the error that shows their lack. */
  setups: [
    ['pnpm-lock.yaml', 'pnpm install', NO_NODE_MODULE],
    ['yarn.lock', 'yarn install', NO_NODE_MODULE],
    ['bun.lock', 'bun install', NO_NODE_MODULE],
    ['package-lock.json', 'npm ci', NO_NODE_MODULE],
    ['package.json', 'npm install', NO_NODE_MODULE],
    ['Gemfile', 'bundle install', /Bundler::GemNotFound|cannot load such file|Could not find gem/],
    ['composer.json', 'composer install', /vendor\/autoload\.php/],
    ['renv.lock', "Rscript -e 'renv::restore()'", /there is no package called/],
    ['Project.toml', "julia --project -e 'using Pkg; Pkg.instantiate()'", /Pkg\.instantiate/],
  ],
  /** The scripts and configs of a command, which may name the paths that it writes. */
  scriptsAndConfigs: /\.(py|sh|bash|[Rr]|jl|[cm]?[jt]s|ya?ml|json|toml|cfg|conf|ini|gin)$/,
  /** Python ignores the locale, unless it asks for it or starts another program. */
  pythonUsesLocale: /locale|subprocess|\bos\.(system|popen)/,
  /** What a command writes to such a folder, or to the value of such a variable, is no result. */
  cacheName: /(^|[._-])caches?($|[._-])/i,
  cacheVariable: /CACHE|^(POPULI_.*|TE?MP(DIR)?|(PYTHON|LD_LIBRARY_)?PATH|(HF|TORCH|KERAS)_HOME)$/,
  /** Libraries keep their code and scratch files there. */
  libraryPlaces:
    /^(\/var)?\/tmp\/(tmp|torch|pymp|ray\/|pip-|pytest-|\.)|^\/opt\/(\w*(conda|forge)\d?|rocm[^/]*|cuda|nvidia|intel|homebrew)\/|^\/var\/(cache|lib|log|run)\//,
  /** These parts of a project's `.cache` cannot be stale: populi's own, and the downloads of Hugging Face. */
  validatedCaches: /(^|\/)\.cache\/(populi|conda-envs|huggingface)(\/|$)|\/(models|datasets)--/,
  /** These need setuid, which has no effect in a user namespace. */
  setuidPrograms: /(?<![\w.-])(sudo|su|doas|podman|snap)(?![\w./-])/,
  /** As root, these write into folders of other accounts, or into files without write permission. */
  systemPrograms:
    /(?<![\w.-])(sudo|su|doas|podman|docker|snap|apt|apt-get|dpkg|dnf|microdnf|yum|rpm|zypper|apk|pacman|useradd|adduser|groupadd|usermod|chpasswd|runuser|gosu|sshd)(?![\w./-])/,
  /** Programs that usually run nothing but Python. */
  pythonPrograms: /^(python[\d.]*|torchrun|accelerate|deepspeed|pytest|uv|poetry|.+\.py)$/,
  /** Every snap needs setuid too. */
  snapFolder: '/snap/bin',
  /** The scripts that a program runs without being told their names. */
  scriptsOfRunners: new Map([
    ['make', ['Makefile', 'makefile', 'GNUmakefile']],
    ['just', ['justfile']],
    ['npm', ['package.json']],
  ]),
  /** ssh refuses an included file that belongs to neither root nor the user, and in a user namespace root's files belong to nobody. */
  sshConfig: '/etc/ssh/ssh_config',
} as const

const APPARMOR_PROFILE = '/etc/apparmor.d/bwrap-userns-restrict'

/** Enables Ubuntu's own profile, under which bubblewrap has capabilities in its user namespace, and the programs that it starts have none. */
const APPARMOR_COMMAND = [
  'apt install apparmor-profiles',
  `install -m 644 /usr/share/apparmor/extra-profiles/bwrap-userns-restrict ${APPARMOR_PROFILE}`,
  // Ubuntu 24.04 lacks this flag of AppArmor 4.0.2. Without it, a program cannot save a file that it has opened with `O_TMPFILE`.
  `sed -i 's/disconnected)/disconnected,mediate_deleted)/' ${APPARMOR_PROFILE}`,
  // Many guides advise this unconfined profile. It has the same name, so it could win at the next boot.
  'rm -f /etc/apparmor.d/bwrap',
  `apparmor_parser -r ${APPARMOR_PROFILE}`,
]
  .map((step) => `sudo ${step}`)
  .join(' && ')

export const BUBBLEWRAP_HINTS = {
  install: 'install it, such as with `sudo apt install bubblewrap`',
  allow: `allow user namespaces for bubblewrap, which a container usually forbids; on Ubuntu 24.04, type \`${APPARMOR_COMMAND}\``,
} as const

/** The result that holds the commits of a task. */
export const bundleNameOf = (taskId: string | number): string => `commits-${taskId}.bundle`
