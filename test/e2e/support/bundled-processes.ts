/** A node or a guardian client in the test's process starts its helper processes from the bundle, which loads faster. */
import childProcess from 'node:child_process'
import { syncBuiltinESMExports } from 'node:module'
import { join } from 'node:path'
import { CLI } from '../../../bootstrap/testbeds/demo-node.ts'

const { spawn } = childProcess

const toBundled = (word: string): string =>
  word.replace(/^\/.*\/src\/.*\/(\w+-main)\.ts$/, join(CLI, '../../program/$1.js'))

Object.assign(childProcess, {
  spawn: (program: string, args: string[], options = {}) =>
    spawn(program, program === process.execPath ? args.map(toBundled) : args, options),
})
syncBuiltinESMExports()
