#!/usr/bin/env bash
# Installs what the tests of the Python package, of `--ray`, of cron patterns, of CSV tables, of requirements files, of Snakemake, of Jupyter and of `populi mcp` need, into node_modules/.cache/python.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
prefix=$PWD/node_modules/.cache/python

[ -x "$prefix/bin/python" ] || python3 -m venv "$prefix"
# Dask 2027.1 excludes this cloudpickle, and Hydra 1.3 does not start with Python 3.14.
bootstrap/testbeds/pip-install.sh "$prefix" \
  cloudpickle==3.1.3 cronsim==2.9 'dask[distributed]==2026.11.0' mcp==2.4.1 mypy==2.5.0 numpy==2.6.0 \
  hydra-core==1.4.0rc3 jupyter-server==2.21.3 optuna==5.1.0 pandas==3.1.2 pip==26.3.1 'ray[tune]==2.61.0' ruff==0.17.9 snakemake==9.27.2
