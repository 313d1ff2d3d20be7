import { type ChildProcess, spawn } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { conform, LIMITS, type Logger } from '../../../base/index.ts'
import { type Answer, answerSchema, type Question } from './messages.ts'

/** `.ts` in the repository, `.js` in the package. */
const PROGRAM = fileURLToPath(new URL(`./files-main${import.meta.url.slice(-3)}`, import.meta.url))

interface FilesProcessInit {
  readonly folder: string
  readonly logger: Logger
  readonly onAnswer: (answer: Answer) => void
  /** Called once, when the process has ended or cannot be started. */
  readonly onEnd: () => void
}

/** One run of the files process. */
export class FilesProcess {
  private readonly child: ChildProcess
  private lastWords = ''
  private wasKilled = false

  constructor({ folder, logger, onAnswer, onEnd }: FilesProcessInit) {
    this.child = spawn(process.execPath, [PROGRAM, folder], {
      // In a session of its own the process does not get the Ctrl-C that is meant for the node.
      detached: true,
      stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
      serialization: 'json',
    })
    this.child.stderr?.setEncoding('utf8').on('data', (text: string) => {
      this.lastWords = `${this.lastWords}${text}`.slice(-LIMITS.filesLastWordsCharsMax)
    })
    this.child.on('message', (message) =>
      onAnswer(conform(answerSchema, message, 'answer of the files process')),
    )
    let hasEnded = false
    const end = (how: string): void => {
      if (hasEnded) return
      hasEnded = true
      if (!this.wasKilled) logger.warn({ how, text: this.lastWords }, 'the files process failed')
      onEnd()
    }
    this.child.on('error', (error) => end(`cannot be started: ${error.message.slice(0, 200)}`))
    this.child.on('close', (code, signal) => end(`ended with ${signal ?? `code ${code}`}`))
  }

  send(question: Question): void {
    // A failure means that the process has ended, which `close` reports.
    this.child.send(question, () => undefined)
  }

  /** A killed process leaves half a transfer behind, which the next one continues. */
  kill(): void {
    this.wasKilled = true
    this.child.kill('SIGKILL')
  }
}
