import { expect, test } from 'vitest'
import { groupCrowds, mentionsName, readMentions } from '../../../../src/features/files/core/index.ts'

test.each([
  ['t.py', 'open("~/data/a.csv")', ['~/data/a.csv']],
  ['t.py', 'Path.home() / "data" / "x"', ['~/data/x']],
  ['t.py', "os.path.join(os.path.expanduser('~'), 'data')", ['~/data']],
  ['t.py', 'os.path.join(os.environ["HOME"], "data")', ['~/data']],
  ['t.py', 'f"{Path.home()}/data/split_{n}.csv"', ['~/data/']],
  ['t.py', 'os.path.join("..", "data")', ['..', '../data']],
  ['t.py', 'Path(__file__).resolve().parents[2] / "data"', ['../..//data']],
  ['t.py', '"""See /mnt/doc."""\n# or /mnt/comment\nx = a /b', []],
  ['t.sh', 'ls "$(dirname "$0")/../data" $HOME/a # /mnt/comment', ['../data', '$HOME/a']],
  // biome-ignore lint/suspicious/noTemplateCurlyInString: OmegaConf has this syntax.
  ['c.yaml', 'root: ${oc.env:HOME}/data\r\nurl: https://a.example/b', ['~/data']],
  ['t.py', 'Path.home().joinpath("a", "b")', ['~/a/b']],
  ['t.py', 'join(dirname(dirname(abspath(__file__))), "data")', ['..//data']],
  ['t.sh', 'ls "$PWD/../my data"', ['../my data', '../my']],
  ['t.sh', "ls ~/'my data'/a", ['~/my data/a']],
  ['c.yaml', 'root: ~/my data # mine', ['~/my data', '~/my']],
  ['c.json', '{"root": "~/donn\\u00e9es"}', ['~/données']],
  ['Makefile', 'DATA = $(HOME)/data', ['~/data']],
  ['t.sh', 'ls /home/$USER/data /mnt/home/$USER/a', ['~/data', '/mnt/home/$USER/a']],
  ['train', '#!/usr/bin/env python3\nPath.home() / "data"', ['~/data']],
  ['t.sh', 'B=/tmp; ls $B/a', ['/tmp', '/tmp/a']],
  // biome-ignore lint/suspicious/noTemplateCurlyInString: a shell has this syntax.
  ['t.sh', 'ls ${TMPDIR:-/tmp}/a', ['/tmp/a']],
  ['Makefile', 'B := $(HOME)\nall: $(B)/a $(C)/b', ['~/a']],
  ['t.pl', 'glob("$ENV{HOME}/data/*.csv")', ['~/data/*.csv']],
  ['t.awk', 'print > ENVIRON["HOME"] "/a"', ['~/a']],
  ['job.pbs', 'ls ~/data # ~/old', ['~/data']],
])('%s with %j names the paths %j', (name, text, paths) => {
  expect(readMentions(name, text).paths).toEqual(paths)
})

test.each([
  ['data = load()', 'data', false],
  ['load("./data/train")', 'data', true],
  ['from pkg.version import V', 'version.py', true],
  ['open("raw data/a")', 'raw data', true],
  ['glob("*.npy")', 'a.npy', true],
  ['from dotenv import load_dotenv', '.env', true],
  ['print("model")', 'model.pt', false],
])('%j mentions %s: %s', (text, name, expected) => {
  expect(mentionsName(readMentions('t.py', text), name)).toBe(expected)
})

test('a crowd of files is its deepest folder, unless that is forbidden', () => {
  const images = Array.from({ length: 60 }, (_, at) => `data/img/${at % 20}/${at}.jpg`)
  expect([...groupCrowds([...images, 'data/a'], () => true).keys()]).toEqual(['data/a', 'data/img'])
  expect(groupCrowds(images, () => false).size).toBe(60)
})

test.each([
  ['cd ..; cat runs/a', ['./../cat', './../runs/a']],
  ['cd build; make; cd ..; cat data/a', []],
  ['cd build\ncd\ncat a; cd out; cat b', ['~/cat', '~/a']],
])('after a change of the folder, the script %j may read %j', (script, inputs) => {
  expect(readMentions('t.sh', script).inputs).toEqual(inputs)
})
