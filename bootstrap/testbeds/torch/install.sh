#!/usr/bin/env bash
# Installs PyTorch for the tests with real trainings, into node_modules/.cache/torch. Needs micromamba.
# The build is that of conda-forge, because the Linux wheel on PyPI brings several gigabytes of CUDA libraries. It is built for Python 3.13.
# With --examples, it adds the packages of bootstrap/examples, so that their test does not install them in each run.
# With --vision, it also makes node_modules/.cache/torchvision, because conda-forge has no torchvision for this PyTorch. That gets the packages of data_readers.py.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../../.."
prefix=$PWD/node_modules/.cache/torch

[ -x "$prefix/bin/torchrun" ] ||
  micromamba create --quiet --yes --no-pyc --prefix "$prefix" --override-channels --channel conda-forge pytorch-cpu=2.14.1 python=3.13 numpy=2.5.4

if [ "${1-}" = --examples ]; then
  "$prefix/bin/python" -m pip install --quiet --disable-pip-version-check --no-compile --root-user-action ignore \
    -r bootstrap/examples/transcribe/requirements.txt -r bootstrap/examples/jupyter/requirements.txt
fi

if [ "${1-}" = --vision ] && [ ! -x "${prefix}vision/bin/torchrun" ]; then
  micromamba create --quiet --yes --no-pyc --prefix "${prefix}vision" --override-channels --channel conda-forge pytorch-cpu=2.10.0 torchvision=0.25.0 python=3.13
fi

if [ "${1-}" = --vision ]; then
  pip=("${prefix}vision/bin/python" -m pip install --quiet --disable-pip-version-check --no-compile --root-user-action ignore)
  "${pip[@]}" lmdb==3.1.0 datasets==5.3.0 opencv-python-headless==5.1.0.95 polars==2.2.0 matplotlib psutil scipy
  # It would bring the OpenCV that needs a display's libraries.
  "${pip[@]}" --no-deps ultralytics==8.4.277 ultralytics-thop==2.2.7
fi
