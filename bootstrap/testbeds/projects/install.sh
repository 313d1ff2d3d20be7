#!/usr/bin/env bash
# Installs the Python tools of test/projects into node_modules/.cache/projects, on top of PyTorch. Also conda, pixi, Poetry, and a Rust that every account may run.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../../.."
cache=$PWD/node_modules/.cache

bootstrap/testbeds/torch/install.sh
[ -x "$cache/projects/bin/pip" ] || "$cache/torch/bin/python" -m venv --system-site-packages "$cache/projects"
"$cache/projects/bin/pip" install --quiet --disable-pip-version-check -r bootstrap/testbeds/projects/requirements.txt
[ -x "$cache/launchers/bin/pixi" ] ||
  micromamba create --quiet --yes --prefix "$cache/launchers" --override-channels --channel conda-forge python=3.13 conda pixi poetry
[ -x "$cache/rust/bin/cargo" ] ||
  micromamba create --quiet --yes --prefix "$cache/rust" --override-channels --channel conda-forge --no-deps rust rust-std-x86_64-unknown-linux-gnu
