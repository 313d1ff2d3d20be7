/** Prints the end of `.ci/run`, and decides its exit code. Usage, in the repository's root: node main.ts REPORTS SECONDS */
import { existsSync, readFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import { parse } from 'smol-toml'
import { reportSchema, type Stage, skipsSchema, summarize } from './summary.ts'

const [reports = '', wallSeconds] = process.argv.slice(2)
const read = (name: string): string => readFileSync(join(reports, name), 'utf8')

function readStage(line: string): Stage {
  const [name = '', exitCode, seconds] = line.split(' ')
  const files = existsSync(join(reports, `${name}.json`))
    ? reportSchema.parse(JSON.parse(read(`${name}.json`))).testResults
    : []
  return {
    name,
    exitCode: Number(exitCode),
    seconds: Number(seconds),
    log: read(`${name}.log`),
    files: files.map((file) => ({ ...file, name: relative('.', file.name) })),
  }
}

const skips = skipsSchema.parse(parse(readFileSync('.ci/skips.toml', 'utf8'))['skip'])
const { lines, hasPassed } = summarize(
  read('stages').trim().split('\n').map(readStage),
  skips,
  Number(wallSeconds),
)
process.stdout.write(`${lines.join('\n')}\n`)
process.exitCode = hasPassed ? 0 : 1
