#!/usr/bin/env bash
# Lint, format and types of the Python package, and of the launcher of `--ray`. With --write, it first repairs what ruff can.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")"
tools=../../node_modules/.cache/python/bin
sources=(--config pyproject.toml . ../ray ../../test/e2e/python ../../test/features/mcp)

if [ "${1-}" = --write ]; then
  "$tools/ruff" check --quiet --fix-only "${sources[@]}"
  "$tools/ruff" format --quiet "${sources[@]}"
fi
"$tools/ruff" check "${sources[@]}"
"$tools/ruff" format --check "${sources[@]}"

# The launcher is a text in the program.
launcher=../../node_modules/.cache/ray_launcher.py
../../node_modules/.bin/node -e 'import("../../src/os/ray-launcher.ts").then((it) => process.stdout.write(it.RAY_LAUNCHER))' >"$launcher"
# It changes sys.path before its imports.
"$tools/ruff" check --config pyproject.toml --ignore E402 "$launcher"
"$tools/python" -m mypy populi "$launcher"
