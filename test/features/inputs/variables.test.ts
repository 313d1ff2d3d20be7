import { expect, test } from 'vitest'
import { classifyVariable, type VariableKind } from '../../../src/features/inputs/core/variables.ts'

const CASES: Record<VariableKind, string> = {
  ordinary: `LR=3e-4 SEED=42 SEEDS=1,2,3 PYTHONHASHSEED=0 PYTHONPATH=/home/ada/p/lib WANDB_MODE=offline WANDB_PROJECT=gpt2xl_v3 ENV=production OMP_NUM_THREADS=1
    RANK=8 SLURM_ARRAY_TASK_ID=4 LC_ALL=C TZ=Asia/Tokyo LANGUAGE=german PAD_TOKEN=<pad> SORT_KEY=loss MODEL_REV=0123456789abcdef0123456789abcdef01234567
    CUBLAS_WORKSPACE_CONFIG=:4096:8 PYTORCH_CUDA_ALLOC_CONF=expandable_segments:True TOKENIZERS_PARALLELISM=false CUDA_LAUNCH_BLOCKING=1
    MODEL=meta-llama/Llama-3.1-8B-Instruct MLFLOW_TRACKING_URI=https://mlflow.example.org:5000 NCCL_DEBUG=INFO NAME=run1 PROMPT=hello
    PIN_MEMORY=true NUM_PASSES=3 TOKENS_PER_BATCH=4096 KEY_DIM=64 HF_TOKEN= nnUNet_raw=/data/raw ARCH=AutoModelForSequenceClassification
    REVISION=0123456789abcdef0123456789abcdef01234567 WEIGHTS=/data/snapshots/0123456789abcdef0123456789abcdef01234567 VERSION=1.127.0.0.1 BIND=0.0.0.0
    BASH_FUNC_log::info%%=(){token=$1;} BASH_FUNC_ml%%=() BASH_ENV=/home/ada/p/env.sh SHELLOPTS=hashall:interactive-comments:pipefail`,
  machine: `HOME=/home/ada PATH=/bin _=/bin/env OLDPWD=/ BASH_FUNC_module%%=() BASH_FUNC_ml%%=(){$LMOD_DIR/ml_cmd;} ENV=/etc/shrc TERM=xterm TERM_SESSION_ID=w0 TEMP=/tmp XDG_CACHE_HOME=a LS_COLORS=di=1 LC_ALL=de_DE.UTF-8 LC_TIME=C CFLAGS=-I/opt/a
    DISPLAY=localhost:10.0 __CF_USER_TEXT_ENCODING=0x1F5 HOST=localhost VSCODE_GIT_IPC_HANDLE=/a SSH_AUTH_SOCK=/a https_proxy=http://a:b@c CC=gcc
    LD_LIBRARY_PATH=/a PYENV_ROOT=/a VIRTUAL_ENV=/a CONDA_PREFIX=/a OMP_NUM_THREADS=4 MKL_NUM_THREADS=4 CUDA_VISIBLE_DEVICES=0 CUDA_HOME=/a
    HF_HUB_OFFLINE=1 HF_HOME=/a TRITON_CACHE_DIR=/a PIP_INDEX_URL=https://a CI=true POPULI_PROFILE=a MASTER_PORT=29501 LANGUAGE=en_US:en`,
  ambiguous:
    'TERM_WEIGHT=3 TEMP=0.7 HOST=db GEM_POWER=3 CI_LEVEL=0.95 XPC_FLAGS=0x0 LINES=1000 LC_RATE=2 CFLAGS=-DFAST',
  localhost: `MLFLOW_TRACKING_URI=http://localhost:5000 OLLAMA_HOST=127.0.0.1:11434 OLLAMA_HOST=0.0.0.0:11434 DB=postgres://ada:pw@localhost/db
    API=http://[::1]:80/ REDIS_HOST=localhost SERVERS=a:1,localhost:2 DB=unix:///run/db`,
  token: `BASH_FUNC_up%%=(){token=abc;} HF_TOKEN=hf_abc WANDB_API_KEY=abc PGPASSWORD=1234 DB_PASS=1234 CARD_PIN=1234 AWS_SECRET_ACCESS_KEY=abc GITHUB_TOKEN=abc SEED=correct-horse-battery
    DB=postgres://ada:garden@db.example.org/db HF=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 WB=0123456789abcdef0123456789abcdef01234567
    CONN=AccountName=a;AccountKey=b8== CONFIG={"password":"garden"} ID=123e4567-e89b-12d3-a456-426614174000 ALERTS=https://hooks.example.org/services/T01/B02/x8Kq2LmN4pQr7StUv9WxYz01`,
}

test.each([
  ['curl -u ann:garden a.example', 'token'],
  ['mysql -u ann -pgarden', 'token'],
  ['sshpass -p garden ssh a', 'token'],
  ['tool --password garden', 'token'],
  ['curl -u "ann:$1" a.example; mkdir -p out; sort -u a', 'ordinary'],
])('a function that runs `%s` is of the kind %s', (body, kind) => {
  expect(classifyVariable('BASH_FUNC_f%%', `() { ${body}\n}`)).toBe(kind)
})

test.each(Object.entries(CASES))('variables of the kind %s are recognised', (kind, cases) => {
  const isOther = (text: string): boolean =>
    classifyVariable(text.replace(/=.*/, ''), text.replace(/.*?=/, '')) !== kind
  expect(cases.split(/\s+/).filter(isOther)).toEqual([])
})
