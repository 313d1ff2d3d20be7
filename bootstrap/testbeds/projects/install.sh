#!/usr/bin/env bash
# Installs the Python tools of test/projects into node_modules/.cache/projects, on top of PyTorch. Also conda, pixi, Poetry, the plugins of Maven, and a Rust that every account may run.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../../.."
cache=$PWD/node_modules/.cache

bootstrap/testbeds/torch/install.sh
[ -x "$cache/projects/bin/pip" ] || "$cache/torch/bin/python" -m venv --system-site-packages "$cache/projects"
"$cache/projects/bin/pip" install --quiet --disable-pip-version-check -r bootstrap/testbeds/projects/requirements.txt
# It needs older packages than the others. Later versions of dbt fetch a program from outside of PyPI.
if [ ! -x "$cache/dbt/bin/dbt" ]; then
  "$cache/torch/bin/python" -m venv "$cache/dbt"
  "$cache/dbt/bin/pip" install --quiet --disable-pip-version-check 'dbt-core==1.10.*' 'dbt-duckdb==1.10.*'
fi
if [ ! -x "$cache/fabric/bin/fab" ]; then
  /usr/bin/python3 -m venv "$cache/fabric"
  "$cache/fabric/bin/pip" install --quiet --disable-pip-version-check fabric==3.2.3 paramiko==5.1.0
fi
[ -x "$cache/launchers/bin/pixi" ] ||
  micromamba create --quiet --yes --prefix "$cache/launchers" --override-channels --channel conda-forge python=3.13 conda pixi poetry
[ -x "$cache/rust/bin/cargo" ] ||
  micromamba create --quiet --yes --prefix "$cache/rust" --override-channels --channel conda-forge --no-deps rust rust-std-x86_64-unknown-linux-gnu
if [ ! -d "$cache/maven" ]; then
  project=$(mktemp -d)
  cp bootstrap/testbeds/projects/pom.xml "$project"
  mvn --quiet --batch-mode --file "$project" -Dmaven.repo.local="$project/plugins" package
  mv "$project/plugins" "$cache/maven"
  rm -r "$project"
fi
