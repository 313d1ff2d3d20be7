/** Real accounts of this machine, which a test makes and removes. That needs root. */
import { execFileSync, spawnSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { join } from 'node:path'

export class TestAccount {
  readonly name = `populi-test-${randomBytes(4).toString('hex')}`
  readonly home: string
  /** Comes before a command that runs as this account. */
  readonly prefix: readonly string[]

  /** @param folder gets the home folder. Every account must be able to enter it. */
  constructor(folder: string) {
    this.home = join(folder, this.name)
    execFileSync('useradd', ['--create-home', '--home-dir', this.home, '--user-group', this.name])
    this.prefix = ['setpriv', '--reuid', this.name, '--regid', this.name, '--init-groups']
  }

  /** The variables of a login. */
  get env(): Readonly<Record<string, string>> {
    return {
      HOME: this.home,
      USER: this.name,
      NODE_COMPILE_CACHE: join(this.home, '.cache'),
      // `npm run` passes on the cache of the account that runs the tests.
      npm_config_cache: join(this.home, '.npm'),
    }
  }

  /** Runs a line of a shell, and returns its output. */
  sh(line: string): string {
    const [program = '', ...rest] = [...this.prefix, 'sh', '-c', line]
    return execFileSync(program, rest, {
      cwd: this.home,
      env: { ...process.env, ...this.env },
      encoding: 'utf8',
    })
  }

  remove(): void {
    // Without `--force` it refuses while a killed process has not been collected.
    execFileSync('userdel', ['--force', this.name], { stdio: 'ignore' })
  }
}

/** Whether an account without rights can run the command on this machine, and this process can make accounts. */
export function accountsCanRun(argv: readonly string[]): boolean {
  const nobody = ['--reuid=65534', '--regid=65534', '--clear-groups']
  return (
    process.getuid?.() === 0 &&
    spawnSync('useradd', ['--help']).status === 0 &&
    spawnSync('setpriv', [...nobody, ...argv], { cwd: '/' }).status === 0
  )
}
