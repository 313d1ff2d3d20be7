#!/bin/sh
# Installs the packages of a folder for this account, starts a node, and runs a task with files: sh smoke.sh release
# The workflows run it on systems that the tests do not have.
set -eu
PATH=$HOME/.local/bin:$PATH
sh "$1/install.sh"
# The path of the control socket must be short, and the temporary folder of a Mac is not.
work=$(mktemp -d /tmp/populi-smoke.XXXXXX)
export POPULI_DATA_DIR="$work/data"
trap 'populi down || true; rm -rf "$work"' EXIT

populi up --new --node-id smoke --detach --peer-port 0 --facade-port 0
populi nodes
# A Mac runs no commands.
[ "$(uname -s)" = Linux ] || exit 0
mkdir "$work/project"
cd "$work/project"
echo 42 >question
populi lend on
populi run --on smoke --files -- cp question answer
cmp question answer
echo 'The task has run.'
