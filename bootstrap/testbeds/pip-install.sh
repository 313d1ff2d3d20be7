#!/usr/bin/env bash
# Usage: pip-install.sh ENVIRONMENT ARGUMENT... Installs Python packages with uv, which needs much less CPU time than pip.
set -euo pipefail
uv=$(dirname "${BASH_SOURCE[0]}")/../../node_modules/.cache/uv

if [ ! -x "$uv/bin/uv" ]; then
  python3 -m venv "$uv"
  "$uv/bin/pip" install --quiet --disable-pip-version-check uv==0.14.1
fi
# With a cache, the installed files would be hard links into it.
"$uv/bin/uv" pip install --quiet --no-cache --python "$1/bin/python" "${@:2}"
