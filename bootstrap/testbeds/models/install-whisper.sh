#!/usr/bin/env bash
# Installs whisper.cpp's server and the model whisper-tiny (MIT, by OpenAI) into node_modules/.cache/models, for the
# test of a real transcription. That test also needs install.sh, and espeak-ng to speak. Needs micromamba.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../../.."
tools=$PWD/node_modules/.cache/models
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

[ -x "$tools/whisper-server/bin/whisper-server" ] ||
  micromamba create --quiet --yes --prefix "$tools/whisper-server" --override-channels --channel conda-forge whisper.cpp=1.8.3
[ ! -s "$tools/whisper-tiny.bin" ] || exit 0
for file in config.json model.safetensors preprocessor_config.json vocab.json; do
  curl --fail --silent --show-error --location --output "$work/$file" "https://huggingface.co/openai/whisper-tiny/resolve/main/$file"
done
node_modules/.bin/node bootstrap/testbeds/models/whisper-model.ts "$work" "$work/ggml.bin"
install -m 644 "$work/ggml.bin" "$tools/whisper-tiny.bin"
