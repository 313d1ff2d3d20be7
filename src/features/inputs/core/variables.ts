/** Decides by its name and value whether an exported variable can go with a task. Paths in values are left to the plan. */

import { isBuildVariable, looksLikeCredential } from '../../../base/index.ts'

/** An `ambiguous` one has a name of the machine, but may be a setting of a project, such as `TERM_WEIGHT` or `TEMP=0.7`. */
export type VariableKind = 'ordinary' | 'machine' | 'ambiguous' | 'localhost' | 'token'

/** The variables that describe a login or a machine, on Linux and macOS. `*` is any text, and `X_**` is also `X` alone. */
const OF_THE_MACHINE = {
  account:
    'HOME USER USERNAME LOGNAME UID EUID GID HOST HOSTNAME MAIL MAILCHECK SUDO_* TMPDIR TMP TEMP TEMPDIR TZDIR',
  shell: `_* PATH PWD OLDPWD SHELL SHELL_* SHLVL BASH_** ENV IFS CDPATH FPATH MANPATH INFOPATH INPUTRC PS0 PS1 PS2 PS3 PS4
    PROMPT_COMMAND PROMPT_DIRTRIM PROMPT_EOL_MARK RPROMPT HISTCONTROL HISTFILE HISTFILESIZE HISTIGNORE HISTSIZE HISTTIMEFORMAT SAVEHIST TMOUT
    ZSH_** ZDOTDIR ZPLUG_* ZINIT_* OSH FISH_* fish_* NU_* STARSHIP_* POSH_* P9K_* POWERLEVEL* POWERLINE_* ATUIN_* FZF_* DIRENV_* AUTOJUMP_*
    OSTYPE HOSTTYPE MACHTYPE MOTD_SHOWN which_declare S_COLORS`,
  terminal: `TERM_** TERMCAP TERMINFO_** TERMINAL_** COLORTERM COLORFGBG COLUMNS LINES LC_* TTY CLICOLOR_** FORCE_COLOR NO_COLOR LS_COLORS LSCOLORS LS_OPTIONS
    GREP_* GCC_COLORS EXA_* EZA_* BAT_* RIPGREP_* LESS LESS_* LESSOPEN LESSCLOSE LESSHISTFILE LESSCHARSET *PAGER MANROFFOPT TMUX_** STY ZELLIJ_** BYOBU_*
    ITERM_* ITERM2_* KITTY_* ALACRITTY_* WEZTERM_* GHOSTTY_* WARP_* KONSOLE_* TILIX_* TERMINATOR_* VTE_* XTERM_* WT_* WINDOWID WINDOWPATH`,
  desktop: `DISPLAY XAUTHORITY XMODIFIERS XCURSOR_* XKB_* XDG_* WAYLAND_* DBUS_* DESKTOP_* SESSION_MANAGER GDMSESSION GDM_* GNOME_* GTK* GDK_* GIO_*
    GJS_* GSETTINGS_* GSM_* QT_* KDE_* CLUTTER_* IM_CONFIG_* INPUT_METHOD SDL_IM_MODULE SWAYSOCK I3SOCK HYPRLAND_* PULSE_* MOZ_* CHROME_* ORIGINAL_XDG_* BAMF_*
    DEFAULTS_PATH MANDATORY_PATH BROWSER SNAP_** FLATPAK_* DEBUGINFOD_* DEBIAN_* MPLBACKEND`,
  system: `SYSTEMD_* INVOCATION_ID JOURNAL_STREAM MANAGERPID MEMORY_PRESSURE_* NOTIFY_SOCKET LISTEN_* WATCHDOG_* PAM_* SELINUX_* container
    XPC_* Apple_* COMMAND_MODE SECURITYSESSIONID LaunchInstanceID OSLogRateLimit Malloc* OBJC_* WSL* DOCKER_* CONTAINER_HOST KUBECONFIG KUBERNETES_*`,
  editors: `EDITOR VISUAL VIM VIMRUNTIME VIMINIT MYVIMRC NVIM_** EMACS* INSIDE_EMACS VSCODE_* CURSOR_* ZED_* ELECTRON_* PYCHARM_* JETBRAINS_* IDEA_*
    INTELLIJ_* JPY_* JUPYTER* PYDEVD_* DEBUGPY_* BUNDLED_DEBUGPY_PATH PYTHONSTARTUP PYTHON_BASIC_REPL CLAUDECODE CLAUDE_CODE_*`,
  locale: `LANG LANGUAGE LOCALE_ARCHIVE LOCPATH NLSPATH PAPERSIZE LC_ALL LC_ADDRESS LC_COLLATE LC_CTYPE LC_IDENTIFICATION LC_MEASUREMENT LC_MESSAGES
    LC_MONETARY LC_NAME LC_NUMERIC LC_PAPER LC_TELEPHONE LC_TIME`,
  agents: 'SSH_* GPG_* GNUPGHOME KRB5*',
  network: `SSL_CERT_* *_CA_BUNDLE NODE_EXTRA_CA_CERTS NETRC *_SOCKET_IFNAME NCCL_IB_* NCCL_NET* NCCL_P2P_* NCCL_SHM_* UCX_* FI_*`,
  compilers: `CPP FC F77 F90 AR AS LD NM RANLIB STRIP OBJCOPY OBJDUMP READELF ADDR2LINE ELFEDIT GPROF STRINGS CXXFILT GCC GXX GCC_* *_FOR_BUILD *_alias
    CPPFLAGS FFLAGS FORTRANFLAGS DEBUG_*FLAGS ARCHFLAGS MAKEFLAGS MAKELEVEL MFLAGS MESON_* CPATH *_INCLUDE_PATH *LIBRARY_PATH LD_* DYLD_* PKG_CONFIG_* ACLOCAL_PATH
    SDKROOT DEVELOPER_DIR MACOSX_* CCACHE_* NVCC_* MALLOC_* GLIBC_* MKLROOT MKL_INTERFACE_LAYER ONEAPI_* XML_CATALOG_FILES GDAL_DATA GDAL_DRIVER_PATH PROJ_DATA PROJ_LIB`,
  versionManagers: `VIRTUAL_ENV_** VIRTUALENVWRAPPER_* WORKON_HOME PYTHONHOME PYTHONUSERBASE PYTHONEXECUTABLE PYENV_* PIPENV_* PIPX_* POETRY_* PDM_* HATCH_*
    PIXI_* RYE_* UV CONDARC NVM_* FNM_* VOLTA_* PNPM_* BUN_* DENO_* YARN_* COREPACK_* NODE NODE_PATH NODE_VERSION npm_* NPM_CONFIG_* INIT_CWD ASDF_* MISE_* RBENV_* rvm_* GEM_*
    SDKMAN_* JAVA_HOME GOPATH GOROOT GOBIN GOPROXY GOFLAGS GOTOOLCHAIN CARGO_* RUSTUP_* PERL5LIB PERL_* DOTNET_* ANDROID_* HOMEBREW_* NIX_* IN_NIX_SHELL GUIX_* SPACK_*
    LMOD_* MODULEPATH_** MODULESHOME MODULES_* LOADEDMODULES`,
  threads:
    '*_NUM_THREADS *_MAX_THREADS VECLIB_MAXIMUM_THREADS OMP_* KMP_* GOMP_* GOMAXPROCS LOKY_MAX_CPU_COUNT',
  devices: `*_VISIBLE_DEVICES CUDA_DEVICE_ORDER CUDA_PATH CUDA_ROOT CUDA_VERSION CUDA_MPS_* CUDA_TOOLKIT_* CUDACXX CUDAHOSTCXX CUDAARCHS CUDNN_PATH CUDNN_HOME CUDNN_VERSION
    NCCL_HOME NCCL_VERSION NVIDIA_DRIVER_* NVIDIA_REQUIRE_* NV_* NVARCH ROCM_* HIP_PATH HSA_* GPU_DEVICE_ORDINAL DRI_PRIME LIBVA_* LIBGL_* VK_* PYTORCH_MPS_* JAX_PLATFORMS JAX_PLATFORM_NAME`,
  ranks:
    'LOCAL_RANK NODE_RANK LOCAL_WORLD_SIZE MASTER_ADDR MASTER_PORT TORCHELASTIC_* SLURM_* PBS_* OMPI_* PMI_* PMIX_* RAY_ADDRESS',
  caches: `HF_*_OFFLINE TRANSFORMERS_OFFLINE HF_HOME HF_TOKEN_PATH HF_PROFILE HF_*_CACHE HUGGINGFACE_*_CACHE TRANSFORMERS_CACHE PYTORCH_*_CACHE SENTENCE_TRANSFORMERS_HOME
    TORCH_HOME TORCH_EXTENSIONS_DIR KERAS_HOME *_CACHE_DIR *_CACHE_PATH *_CACHE_ROOT *_CACHE_HOME WANDB_CONFIG_DIR MPLCONFIGDIR PYTHONPYCACHEPREFIX OLLAMA_MODELS`,
  ci: 'CI_** GITHUB_ACTION* GITHUB_RUN_* GITHUB_WORK* GITHUB_ENV GITHUB_PATH GITHUB_OUTPUT GITHUB_EVENT_* RUNNER_* ACTIONS_* GITLAB_CI JENKINS_* BUILDKITE_** CIRCLECI CIRCLE_*',
  ours: 'POPULI_* VOX_* TRACEPARENT TRACESTATE SPT_NOENV',
}

/** Trainings read the variables of these groups, and must get those of their worker. */
const READ_BY_TRAININGS = 'locale agents network threads devices ranks caches ours'.split(' ')
const COMMON_WORDS = ['HOST', 'TEMP', 'TMP', 'LINES', 'COLUMNS']

const PATTERNS = Object.entries(OF_THE_MACHINE).flatMap(([group, names]) =>
  names
    .split(/\s+/)
    .flatMap((name) => (name.endsWith('_**') ? [name.slice(0, -3), name.slice(0, -1)] : name))
    .map((name) => ({
      parts: name.split('*'),
      isAmbiguous: COMMON_WORDS.includes(name) || (/._\*$/.test(name) && !READ_BY_TRAININGS.includes(group)),
    })),
)

/** One regular expression of them all would take 4 ms of each command to compile. */
const findPatterns = (name: string): typeof PATTERNS =>
  PATTERNS.filter(({ parts: { 0: start = '', 1: end } }) =>
    end === undefined
      ? name === start
      : name.startsWith(start) && name.endsWith(end) && name.length >= start.length + end.length,
  )

/** A shell cannot have set any other name, except that of a function. */
const IDENTIFIER = /^[A-Za-z_]\w*$/

/** The functions that Environment Modules, Fedora and version managers export at a login. */
const FUNCTION_OF_THE_MACHINE =
  /^(_module\w*|_spack\w*|_+(conda|mamba|rvm)\w*|module|switchml|scl|which|gawk\w+|spack|conda|(micro)?mamba|nvm\w*|rvm\w*|asdf|mise)$/
/** As for curl, mysql and sshpass. */
const PASSWORD_OPTION =
  /\s(-u|--user)[ =]?["']?[\w.@-]+:[^\s$]|\s--(password|token|api-key) ["']?[^\s$"'-]|\b(mysql\w*|mariadb|sshpass)\b.* -p ?["']?[^\s$"']/
const CALLS_MODULES = /\bLMOD_|\bmodule ml\b/

/** The name of the function that bash exports as this variable. */
export const findFunctionName = (variable: string): string | undefined =>
  /^BASH_FUNC_([^=]+)%%$/.exec(variable)?.[1]

const LOCAL_ADDRESS =
  /(^|[\s,;="'@]|\/\/)(([\w-]+\.)*localhost|127(\.\d{1,3}){3}|\[::1\]|::1|0\.0\.0\.0(?=:\d))($|[\s,;:/"'?])|\bunix:\/|\.sock(et)?$/i

/** Some values make a name of the machine the user's own, as in `ENV=production` and `LANGUAGE=german`. */
function isSetting(name: string, value: string): boolean {
  if (name === 'ENV') return !value.includes('/')
  if (name === 'LANGUAGE') return !/^([a-z]{2,3}_[A-Z]{2}|C\b|$)/.test(value)
  if (name === 'BASH_ENV') return true
  // The script of a job array is tried with an index set by hand.
  if (/^(SLURM|PBS)_ARRAY/.test(name)) return true
  // The locale C and a single thread are chosen for repeatable results.
  if (/^LC_(ALL|COLLATE|NUMERIC)$/.test(name)) return value === 'C' || value === 'POSIX'
  return name.endsWith('_THREADS') && value === '1'
}

function classifyFunction(name: string, body: string): VariableKind {
  if (FUNCTION_OF_THE_MACHINE.test(name) || CALLS_MODULES.test(body)) return 'machine'
  if (LOCAL_ADDRESS.test(body)) return 'localhost'
  // `token=$1` has no token.
  return PASSWORD_OPTION.test(body) || looksLikeCredential('', body.replace(/[=: ]+["']?\$/g, '$'))
    ? 'token'
    : 'ordinary'
}

export function classifyVariable(name: string, value: string): VariableKind {
  const called = findFunctionName(name)
  if (called !== undefined) return classifyFunction(called, value)
  // Bash exports its options only on request, and `pipefail` decides about exit codes.
  if (name === 'SHELLOPTS' || name === 'BASHOPTS') return 'ordinary'
  if (/^(C|CPP|CXX|F)FLAGS$/.test(name) && !value.includes('/')) return 'ambiguous'
  const patterns = isSetting(name, value) ? [] : findPatterns(name)
  const mayBeOwn = patterns.every(({ isAmbiguous }) => isAmbiguous && !value.includes('/'))
  if (!IDENTIFIER.test(name) || !mayBeOwn || isBuildVariable(name)) return 'machine'
  const kind = LOCAL_ADDRESS.test(value)
    ? 'localhost'
    : looksLikeCredential(name, value)
      ? 'token'
      : 'ordinary'
  return patterns.length === 0 ? kind : kind === 'ordinary' ? 'ambiguous' : 'machine'
}
