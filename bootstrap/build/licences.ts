/** The licences of the packages that are part of the bundle. Most of them ask that their text is included. */
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'

const PACKAGE = /^.*\/node_modules\/(?:@[^/]+\/)?[^/]+(?=\/)/

/** @param modules paths of all bundled files. */
export function licencesOf(modules: readonly string[]): string {
  const folders = new Set(modules.flatMap((path) => PACKAGE.exec(path) ?? []))
  const texts = [...folders].map(licenceOf).sort((a, b) => (a < b ? -1 : 1))
  return `This program contains the following packages.\n\n${texts.join('\n')}`
}

function licenceOf(folder: string): string {
  const { name, version, license } = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8')) as {
    name: string
    version: string
    license: string
  }
  const files = readdirSync(folder).filter((file) => /^(licen[cs]e|copying|notice)/i.test(file))
  const texts = files.sort().map((file) => `\n${readFileSync(join(folder, file), 'utf8').trim()}\n`)
  return `== ${name} ${version} (${license})\n${texts.join('')}`
}
