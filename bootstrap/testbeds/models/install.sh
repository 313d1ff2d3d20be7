#!/usr/bin/env bash
# Installs the real model servers and their clients for tests and for `npm run bench -- models`, into
# node_modules/.cache/models. With the argument `litellm` it also installs the peer of that bench. Needs micromamba, Python and Go.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../../.."
tools=$PWD/node_modules/.cache/models

# Each server has a folder of its own, because ollama crashes when it finds the libraries of llama.cpp.
server() {
  [ -x "$tools/$1/bin/$1" ] || micromamba create --quiet --yes --prefix "$tools/$1" --override-channels --channel conda-forge "$2"
}

python_package() {
  python3 -m venv --without-pip "$tools/$1"
  bootstrap/testbeds/pip-install.sh "$tools/$1" "${@:2}"
}

server llama-server 'llama.cpp=9222=cpu*'
server ollama 'ollama=0.24.0=cpu*'
# Only a nightly test needs this one.
[ -n "${SHORT_RUN-}" ] || [ -x "$tools/llama-cpp-python/bin/python" ] ||
  micromamba create --quiet --yes --prefix "$tools/llama-cpp-python" --override-channels --channel conda-forge llama-cpp-python=0.3.16 jinja2
# conda-forge lacks this version. The build imports models but cannot run them, and only a nightly test needs it.
if [ -z "${SHORT_RUN-}" ] && [ ! -x "$tools/ollama-new/bin/ollama-new" ]; then
  GOBIN=$tools/ollama-new/bin CGO_CFLAGS=-O0 CGO_CXXFLAGS=-O0 go install -gcflags='all=-N -l -dwarf=false' \
    -ldflags='-s -w -X github.com/ollama/ollama/version.Version=0.40.4' github.com/ollama/ollama@v0.40.4
  mv "$tools/ollama-new/bin/ollama" "$tools/ollama-new/bin/ollama-new"
fi
python_package python openai==3.80.0 ollama==0.6.5
npm install --silent --ignore-scripts --prefix "$tools" openai@7.83.0
[ "${1:-}" != litellm ] || python_package litellm 'litellm[proxy]==1.117.1'
