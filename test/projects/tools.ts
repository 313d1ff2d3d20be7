/** Tiny projects that follow the tutorials of real tools. `VALUE` in a file is replaced by a number that differs between the branches. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { ROOT } from '../slices.ts'

export interface Tool {
  readonly name: string
  readonly files: Readonly<Record<string, string>>
  /** Runs once at home, before the first commit. */
  readonly init?: string
  /** Runs once in each place, before the first command there. */
  readonly prepare?: string
  /** Its last line of output is compared. */
  readonly command: string
  /** What `populi` needs besides `--files`. */
  readonly options?: string
  /** Asks the tool at home what it knows. */
  readonly ask: string
  /** Without user namespaces, no task of it can be right. */
  readonly needsMount?: true
}

const PACKAGE = {
  'pyproject.toml': `[build-system]
requires = ["setuptools"]
build-backend = "setuptools.build_meta"
[project]
name = "tiny"
version = "1"
`,
  'src/tiny/__init__.py': 'value = VALUE\n',
  'train.py': 'import tiny\nprint(tiny.value)\n',
  '.gitignore': '*.egg-info\n__pycache__\n.venv\nuv.lock\n',
}

export const TOOLS: readonly Tool[] = [
  {
    name: 'an editable install with pip',
    files: PACKAGE,
    prepare: `python -m venv --without-pip ~/env && PYTHONPATH=$TOOLS pip --python ~/env/bin/python install -q --no-build-isolation -e .`,
    command: '~/env/bin/python train.py',
    ask: '~/env/bin/python train.py',
  },
  {
    name: 'an editable install with uv',
    files: PACKAGE,
    prepare: 'uv venv -q --no-project --python "$(command -v python)" ~/uv-env',
    command: `. ~/uv-env/bin/activate && PYTHONPATH=$TOOLS uv pip install -q --offline --no-build-isolation -e . && python train.py`,
    ask: '~/uv-env/bin/python train.py',
  },
  {
    name: 'setuptools-scm',
    files: {
      'pyproject.toml': '[project]\nname = "tiny"\ndynamic = ["version"]\n[tool.setuptools_scm]\n',
      value: 'VALUE',
    },
    command: 'python -m setuptools_scm',
    options: '--with .git',
    ask: 'python -m setuptools_scm',
  },
  {
    name: 'MLflow',
    files: {
      'train.py': `import mlflow
mlflow.set_experiment("tiny")
with mlflow.start_run():
    mlflow.log_param("value", VALUE)
    mlflow.log_text("weights VALUE", "model/weights.txt")
print(VALUE)
`,
      'ask.py': `import mlflow
runs = mlflow.search_runs(experiment_names=["tiny"], output_format="list")
print(sorted(mlflow.artifacts.load_text(run.info.artifact_uri + "/model/weights.txt") for run in runs))
`,
      '.gitignore': 'mlruns\nmlflow.db\n',
    },
    command: 'python train.py',
    options: '--with mlflow.db',
    ask: 'python ask.py',
    needsMount: true,
  },
  {
    name: 'TensorBoard',
    files: {
      'train.py': `from tensorboard.summary import Writer
writer = Writer("runs/VALUE")
for step in range(3):
    writer.add_scalar("loss", VALUE / (step + 1), step)
writer.close()
print(VALUE)
`,
      'ask.py': `from tensorboard.backend.event_processing.plugin_event_multiplexer import EventMultiplexer
runs = EventMultiplexer().AddRunsFromDirectory("runs").Reload()
print([(run, [event.step for event in runs.Tensors(run, "loss")]) for run in sorted(runs.Runs())])
`,
      '.gitignore': 'runs\n',
    },
    command: 'python train.py',
    options: '--live runs',
    ask: 'python ask.py',
  },
  {
    name: 'wandb offline',
    files: {
      'train.py': `import pathlib, wandb
with wandb.init(project="tiny", mode="offline", config={"value": VALUE}) as run:
    pathlib.Path("model-VALUE.txt").write_text("weights VALUE")
    artifact = wandb.Artifact("model", type="model")
    artifact.add_file("model-VALUE.txt")
    run.log_artifact(artifact)
print(VALUE)
`,
      // `wandb sync` needs a server. It uploads the staged files that the run's log names.
      'ask.py': `import glob, re
logs = [open(log, "rb").read() for log in glob.glob("wandb/offline-run-*/run-*.wandb")]
staged = [re.search(rb"/[\\w./-]+/artifacts/staging/\\w+?(?=[^\\w]|$)", log).group() for log in logs]
print(sorted(open(glob.glob(path[:path.rindex(b"/") + 9] + b"*")[0]).read() for path in staged))
`,
      '.gitignore': 'wandb\nmodel-*.txt\n',
    },
    command: 'python train.py',
    options: '--same-path --env WANDB_DATA_DIR="$PWD/wandb"',
    ask: 'python ask.py',
    needsMount: true,
  },
  {
    name: 'DVC',
    files: {
      'dvc.yaml': `stages:
  train:
    cmd: python train.py
    deps: [train.py]
    metrics:
      - metrics.json: {cache: false}
`,
      'train.py': `import json\njson.dump({"loss": VALUE}, open("metrics.json", "w"))\n`,
      '.gitignore': '*.bundle\n',
    },
    init: 'dvc init -q && git config user.name a && git config user.email a@a',
    command: 'dvc exp run -q && cat metrics.json',
    options: '--with .git',
    ask: "dvc exp show --all-commits --csv | python -c \"import csv, sys; print(sorted(row['loss'] for row in csv.DictReader(sys.stdin) if row['Experiment']))\"",
  },
  {
    name: 'Lightning with Hydra',
    files: {
      'config.yaml': 'value: VALUE\nckpt: null\n',
      'train.py': `import hydra, lightning, torch
from hydra.core.hydra_config import HydraConfig

class Model(lightning.LightningModule):
    def __init__(self, value):
        super().__init__()
        self.save_hyperparameters()
        self.layer = torch.nn.Linear(1, 1)
    def training_step(self, batch):
        return (self.layer(batch) - self.hparams.value).square().mean()
    def configure_optimizers(self):
        return torch.optim.SGD(self.parameters(), lr=0.1)

@hydra.main(version_base="1.3", config_path=".", config_name="config")
def main(cfg):
    lightning.seed_everything(0, verbose=False)
    trainer = lightning.Trainer(max_epochs=2, default_root_dir=HydraConfig.get().runtime.output_dir, logger=False, enable_progress_bar=False)
    trainer.fit(Model(cfg.value), torch.utils.data.DataLoader(torch.ones(4, 1)))
    print(round(Model.load_from_checkpoint(cfg.ckpt or trainer.checkpoint_callback.best_model_path).layer.bias.item(), 3))

main()
`,
      'ask.py': `import glob, torch
print(sorted(round(torch.load(path)["state_dict"]["layer.bias"].item(), 3) for path in glob.glob("outputs/*/checkpoints/*.ckpt")))
`,
      '.gitignore': 'outputs\n',
    },
    command: `python train.py 'hydra.run.dir=outputs/\${value}'`,
    ask: 'python ask.py',
  },
  {
    name: 'the Trainer of Transformers',
    files: {
      'train.py': `from transformers import BertConfig, BertForSequenceClassification, Trainer, TrainingArguments, set_seed
set_seed(VALUE)
config = BertConfig(vocab_size=8, hidden_size=4, num_hidden_layers=1, num_attention_heads=1, intermediate_size=4)
arguments = TrainingArguments("out/VALUE", max_steps=2, use_cpu=True, disable_tqdm=True, report_to=[])
trainer = Trainer(BertForSequenceClassification(config), arguments, train_dataset=[{"input_ids": [1, 2], "labels": 1}] * 8)
loss = trainer.train().training_loss
trainer.save_model()
print(round(loss, 4))
`,
      'ask.py': `import glob
from transformers import AutoModelForSequenceClassification as Auto
print([round(Auto.from_pretrained(path).classifier.weight.sum().item(), 4) for path in sorted(glob.glob("out/*"))])
`,
      '.gitignore': 'out\n',
    },
    command: 'python train.py',
    ask: 'python ask.py',
  },
  {
    name: 'Optuna with SQLite',
    files: {
      'tune.py': `import optuna
study = optuna.create_study(study_name="tiny", storage="sqlite:///tiny.db", load_if_exists=True)
study.optimize(lambda trial: trial.suggest_int("x", VALUE, VALUE), n_trials=2)
print(VALUE)
`,
      '.gitignore': 'tiny.db\n',
    },
    command: 'python tune.py',
    options: '--with tiny.db',
    ask: `python -c "import optuna; print(sorted(trial.value for trial in optuna.load_study(study_name='tiny', storage='sqlite:///tiny.db').trials))"`,
  },
  {
    name: 'CMake',
    files: {
      'CMakeLists.txt':
        'cmake_minimum_required(VERSION 3.20)\nproject(tiny C)\nadd_executable(tiny main.c)\n',
      'main.c': '#include <stdio.h>\nint main() { puts("VALUE"); }\n',
      '.gitignore': 'build\n',
    },
    prepare: 'cmake -B build',
    command: 'make -C build && build/tiny',
    ask: 'make -s -C build >&2 && build/tiny && find . -name "*.from-*"',
  },
  {
    name: 'cargo',
    files: {
      'Cargo.toml': '[package]\nname = "tiny"\nversion = "0.1.0"\nedition = "2021"\n',
      'src/main.rs': 'fn main() { println!("VALUE"); }\n',
      '.gitignore': 'target\nCargo.lock\n',
    },
    command: 'cargo run -q --offline',
    ask: 'cargo run -q --offline',
  },
  {
    name: 'dbt',
    files: {
      'dbt_project.yml': 'name: tiny\nprofile: tiny\n',
      'profiles.yml': 'tiny: {target: dev, outputs: {dev: {type: duckdb, path: ":memory:"}}}\n',
      'seeds/numbers.csv': 'n\nVALUE\n',
      'models/total.sql': `{{ config(materialized='external', location='target/total.csv') }}
select sum(n) as total from {{ ref('numbers') }}
`,
      '.gitignore': 'target\nlogs\n.user.yml\n',
    },
    command: 'dbt build -q && cat target/total.csv',
    ask: 'cat target/total.csv',
  },
  {
    name: 'autotools',
    files: {
      'configure.ac':
        'AC_INIT([tiny], [1])\nAM_INIT_AUTOMAKE([foreign])\nAC_PROG_CC\nAC_CONFIG_FILES([Makefile])\nAC_OUTPUT\n',
      'Makefile.am': 'bin_PROGRAMS = tiny\ntiny_SOURCES = main.c\n',
      'main.c': '#include <stdio.h>\nint main() { puts("VALUE"); }\n',
      '.gitignore': '*\n!.gitignore\n!configure.ac\n!Makefile.am\n!main.c\n',
    },
    command: '{ [ -e Makefile ] || { autoreconf -i && ./configure; }; } && make && ./tiny',
    options: '--same-path',
    ask: 'touch main.c configure.ac; make -s >&2 && ./tiny && find . -name "*.from-*"',
    needsMount: true,
  },
  {
    name: 'Maven',
    files: {
      'pom.xml': readFileSync(join(ROOT, 'bootstrap/testbeds/projects/pom.xml'), 'utf8'),
      'src/main/java/Tiny.java':
        'public class Tiny { public static void main(String[] all) { System.out.println(VALUE); } }\n',
      '.gitignore': 'target\n',
    },
    command: 'mvn -q -B --offline package >&2 && java -jar target/*.jar',
    ask: 'ls target/*.jar && java -jar target/*.jar',
  },
  {
    name: 'partitioned Parquet',
    files: {
      'write.py': `import duckdb
duckdb.sql("copy (select range % [2, 4, 3, 2][VALUE] as part, VALUE as n from range(1000)) to 'out' (format parquet, partition_by part, overwrite)")
print(duckdb.sql("select count(*), sum(n) from 'out/**/*.parquet'").fetchall())
`,
      '.gitignore': 'out\n',
    },
    command: 'python write.py',
    ask: `python -c "import duckdb; print(duckdb.sql('select count(*), sum(n) from \\"out/**/*.parquet\\"').fetchall())"`,
  },
]
