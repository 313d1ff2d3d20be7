#!/usr/bin/env bash
# Lint, format and types of the Python package, of the examples, and of the launcher of `--ray`. With --write, it first repairs what ruff can.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")"
tools=$(cd ../.. && pwd)/node_modules/.cache/python/bin
launcher=../../src/features/ray/node/launcher.py
sources=(--config pyproject.toml . "$launcher" ../examples ../testbeds/torch/pause ../testbeds/ray ../testbeds/projects/preemption ../drill/gpu/programs ../../test/e2e/python ../../test/features/mcp)

if [ "${1-}" = --write ]; then
  "$tools/ruff" check --quiet --fix-only "${sources[@]}"
  "$tools/ruff" format --quiet "${sources[@]}"
fi
"$tools/ruff" check "${sources[@]}"
"$tools/ruff" format --check "${sources[@]}"

"$tools/python" -m mypy populi "$launcher"
# PyTorch and Transformers are too large to install for a check of types.
"$tools/python" -m mypy --python-version 3.11 --ignore-missing-imports ../examples
"$tools/python" -m mypy --ignore-missing-imports ../drill/gpu/programs
