#!/usr/bin/env bash
# Lint, format and types of the Python package. With --write, it first repairs what ruff can.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")"
tools=../../node_modules/.cache/python/bin
sources=(--config pyproject.toml . ../../test/e2e/python)

if [ "${1-}" = --write ]; then
  "$tools/ruff" check --quiet --fix-only "${sources[@]}"
  "$tools/ruff" format --quiet "${sources[@]}"
fi
"$tools/ruff" check "${sources[@]}"
"$tools/ruff" format --check "${sources[@]}"
"$tools/python" -m mypy populi
