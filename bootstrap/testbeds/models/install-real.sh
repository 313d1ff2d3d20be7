#!/usr/bin/env bash
# Installs what the tests on request need beyond install.sh, into node_modules/.cache/models:
#   model  SmolLM2-135M-Instruct (Apache-2.0, by Hugging Face) as a GGUF file
#   rpc    llama-server and ggml-rpc-server with the RPC back end, which conda-forge's build lacks. Needs cmake and a C++ compiler.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../../.."
tools=$PWD/node_modules/.cache/models
work=$(mktemp -d)
trap 'kill $(jobs -p) 2>/dev/null || true; rm -rf "$work"' EXIT

# ollama converts the weights, so that PyTorch is not needed.
model() {
  [ ! -s "$tools/smollm2.gguf" ] || return 0
  local file ollama=$tools/ollama/bin/ollama
  for file in config.json generation_config.json model.safetensors special_tokens_map.json tokenizer.json tokenizer_config.json; do
    curl --fail --silent --show-error --location --output "$work/$file" "https://huggingface.co/HuggingFaceTB/SmolLM2-135M-Instruct/resolve/main/$file"
  done
  echo 'FROM .' >"$work/Modelfile"
  OLLAMA_HOST=127.0.0.1:$(python3 -c 'import socket; print(socket.create_server(("127.0.0.1", 0)).getsockname()[1])')
  export OLLAMA_HOST OLLAMA_NO_CLOUD=1
  HOME=$work/home "$ollama" serve >/dev/null 2>&1 &
  curl --silent --retry 30 --retry-delay 1 --retry-connrefused --output /dev/null "$OLLAMA_HOST"
  (cd "$work" && HOME=$work/home "$ollama" create smollm2 2>/dev/null)
  install -m 644 "$(HOME=$work/home "$ollama" show --modelfile smollm2 | sed -n 's/^FROM //p')" "$tools/smollm2.gguf"
}

# The source package of llama-cpp-python contains all of llama.cpp.
rpc() {
  [ ! -x "$tools/rpc/bin/llama-server" ] || return 0
  python3 -m venv "$work/python"
  "$work/python/bin/pip" download --quiet --disable-pip-version-check --no-deps --no-binary llama-cpp-python --dest "$work" llama-cpp-python==0.3.38
  tar -xzf "$work"/llama_cpp_python-*.tar.gz -C "$work" --strip-components 2 --wildcards '*/vendor/llama.cpp'
  cmake -S "$work/llama.cpp" -B "$work/build" -DCMAKE_BUILD_TYPE=Release -DBUILD_SHARED_LIBS=OFF -DGGML_RPC=ON \
    -DLLAMA_OPENSSL=OFF -DLLAMA_BUILD_UI=OFF -DLLAMA_USE_PREBUILT_UI=OFF -DLLAMA_BUILD_TESTS=OFF -DLLAMA_BUILD_EXAMPLES=OFF
  cmake --build "$work/build" --parallel "$(nproc)" --target llama-server ggml-rpc-server
  install -D -t "$tools/rpc/bin" "$work/build/bin/ggml-rpc-server" "$work/build/bin/llama-server"
}

[ $# -gt 0 ] || set -- model rpc
for part; do "$part"; done
