// biome-ignore-all lint/suspicious/noTemplateCurlyInString: the syntax of requirements files.
import { expect, test } from 'vitest'
import { dropCredentials, hasPrivateUrl, isPrivateUrl, replaceUrlSecrets } from '../../src/base/index.ts'

const HASH = 'c0ffee'.repeat(10)

test.each([
  ['http://me:abc,def@host/simple', 'http://host/simple'],
  ['HTTPS://me:p@ss@host:8080/simple', 'HTTPS://host:8080/simple'],
  ['https://me:a/b#c?d@host/simple', 'https://host/simple'],
  ['https://conda.anaconda.org/t/an-1/me/noarch/a.conda', 'https://conda.anaconda.org/me/noarch/a.conda'],
  ['git+https://host:8443/x.git@main', 'git+https://host:8443/x.git@main'],
  ['https://[::1]:80/@scope/a', 'https://[::1]:80/@scope/a'],
  ['git+ssh://git@host/x.git', 'git+ssh://git@host/x.git'],
])('%s without its login is %s', (url, expected) => expect(dropCredentials(url)).toBe(expected))

test.each([
  ['https://pypi.org/simple', false],
  ['https://download.pytorch.org/whl/nightly/cu128', false],
  ['https://mirror.example/simple', false],
  ['http://nas:3141/public/pypi/+simple/', false],
  ['https://flashinfer.ai/whl/cu124/torch2.6', false],
  [`git+https://github.com/Dao-AILab/flash-attention@${HASH.slice(20)}`, false],
  ['https://github.com/a/b/releases/download/v2/b-2%2Bcu12abiFALSE-py3-none-any.whl', false],
  ['https://host/${TOKEN}/simple', false],
  ['https://me:pw@host/simple', true],
  ['https://host/hunter2/simple', true],
  ['https://corp/artifactory/api/pypi/vision-team/simple', true],
  [
    'https://dl.cloudsmith.io/Xk3fQ9zLp2Wm/org/python/simple/',
    true,
    'https://dl.cloudsmith.io/*/org/python/simple/',
  ],
  ['https://pypi.fury.io/1aB2c-Zk8Qw3xY/me/', true, 'https://pypi.fury.io/*/me/'],
  ['https://host/mytoken/simple', true, 'https://host/*/simple'],
  ['https://github.com/a/b.whl?token=x&y#sha256=1', true, 'https://github.com/a/b.whl?*#sha256=1'],
])('%s is private: %s', (url, isPrivate, hidden = url) => {
  expect([isPrivateUrl(url), replaceUrlSecrets(url, () => '*')]).toEqual([isPrivate, hidden])
})

test.each([
  ['# --extra-index-url https://me:pw@host/simple', true],
  ['-f https://host/hunter2/', true],
  ['--extra-index-url \\\n  https://host/hunter2/me/', true],
  ['channels:\n  - https://host/t/an-1a2b/me', true],
  ['npmAuthToken: abc', true],
  ['[http-basic.corp]\npassword = "abc"', true],
  ['[options.entry_points]\nreset_password = mine.cli:main', false],
  ['-f https://dl.fbaipublicfiles.com/detectron2/wheels/cu113/torch1.10/index.html', false],
  ['a @ https://host/a-1-py3-none-any.whl?X-Amz-Signature=1', true],
  ['a @ git+https://ghp_abc@github.com/me/a', true],
  ['source = { registry = "https://host/hunter2/simple" }', true],
  ['[[tool.uv.index]]\nurl = "https://pypi.fury.io/1aB2c-Zk8Qw3xY/me/"', true],
  ['//npm.example/:_authToken=npm_abc', true],
  ['//npm.example/:_authToken=${NPM_TOKEN}', false],
  ['--extra-index-url https://${USER}:${TOKEN}@host/simple', false],
  ['--extra-index-url https://__token__:${TOKEN}@host/simple', false],
  ['numpy<2 # https://forum.example/t/why-a-pin/123?u=me', false],
  ['Homepage = "https://my-project.example/Docs4All2x/?ref=pypi"', false],
  ['"funding": { "url": "https://github.com/a/b?sponsor=1" }', false],
  [`wheels = [{ url = "https://mirror.example/packages/c0/ff/${HASH}/a-1-py3-none-any.whl" }]`, false],
  ['"resolved": "https://npm.example/es2015x9/-/es2015x9-1.0.0.tgz"', false],
])('a file with %s is private: %s', (text, expected) => expect(hasPrivateUrl(text)).toBe(expected))
