/** Turns the chunk that every command loads into a script, because only a script can be cached after it has run (src/cli/code-cache.ts). */
import assert from 'node:assert/strict'
import { hash } from 'node:crypto'

/** @returns the script and its file name, and a module that runs it and has the exports of `code`. */
export function splitIntoCachedScript(code: string): { name: string; script: string; module: string } {
  const [statement, list = ''] =
    /^export \{ (.*) \};$/m.exec(code) ?? assert.fail('the chunk exports nothing')
  const exported = list.split(', ').map((entry) => entry.split(' as '))
  const locals = exported.map(([local]) => local)
  for (const [, name] of code.matchAll(/^let ([\w$]+)/gm))
    assert(!locals.includes(name), `${name} must be a constant, because other chunks get a copy of it`)
  const body = code
    .replace(statement, '')
    .replaceAll(/\bimport\((?=")/g, 'importModule$(')
    .replaceAll(/\bimport\.meta\b/g, 'importMeta$')
  assert(!/^import |\bimport\(/m.test(body), 'the chunk may import others only with import("…")')
  const script = `(function (importModule$, importMeta$) { "use strict"; ${body}return [${locals}];\n})\n`
  const name = `commands-${hash('sha256', script).slice(0, 16)}.script.js`
  const module = `import { runCachedScript } from "./code-cache.js";
const values = runCachedScript(new URL("./${name}", import.meta.url))((path) => import(path), import.meta);
const ${exported.map((_, at) => `v${at} = values[${at}]`)};
export { ${exported.map((names, at) => `v${at} as ${names.at(-1)}`)} };
`
  return { name, script, module }
}
