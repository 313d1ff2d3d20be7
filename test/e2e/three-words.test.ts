/** Two new machines in one network become a mesh, as a person does it: three commands in all, and three words. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, onTestFinished, test } from 'vitest'
import { canMakeMachines, Machines } from './support/machines.ts'
import { isInstalled, TestWindow } from './support/window.ts'

const NEIGHBOUR = fileURLToPath(new URL('./support/neighbour.ts', import.meta.url))

/** A window on a machine, in which every line that a person enters as a command is counted. */
async function windowOn(machines: Machines, name: string, folder: string, commands: string[]) {
  const window = await TestWindow.open(folder, name, join(folder, name))
  const populi = [...machines.on(name), '$POPULI'].join(' ')
  return {
    shows: (text: string | RegExp) => window.shows(text),
    screen: () => window.screen(),
    answer: (text: string) => window.enter(text),
    command: async (words: string) => {
      commands.push(`${name}$ populi ${words}`)
      await window.enter(`clear; ${populi} ${words}`)
    },
    end: async () => {
      // A test that failed may have left a question.
      await window.press('C-c')
      // A command that still runs would read the next line, as with ssh.
      await window.shows(/home>$/)
      await window.enter(`clear; ${populi} down; echo over`)
      await window.shows(/^over$/m).finally(() => window.end())
    },
  }
}

test.skipIf(!canMakeMachines() || !isInstalled('tmux'))(
  'two bare machines, and a neighbour who answers searches as well: after three commands, one runs on the other',
  async () => {
    const folder = await mkdtemp(join(tmpdir(), 'populi-words-'))
    onTestFinished(() => rm(folder, { recursive: true }))
    const machines = new Machines(['neighbour', 'desk', 'laptop'])
    onTestFinished(() => machines.remove())
    const [enter = '', ...rest] = machines.on('neighbour')
    const neighbour = spawn(enter, [...rest, process.execPath, NEIGHBOUR, machines.addressOf('neighbour')])
    onTestFinished(async () => {
      neighbour.kill()
      await once(neighbour, 'close')
    })
    let heard = ''
    neighbour.stdout.on('data', (chunk: Buffer) => {
      heard += chunk
    })
    await expect.poll(() => heard).toContain('ready')

    const commands: string[] = []
    const desk = await windowOn(machines, 'desk', folder, commands)
    onTestFinished(desk.end)
    const laptop = await windowOn(machines, 'laptop', folder, commands)
    onTestFinished(laptop.end)
    const begun = performance.now()
    await desk.command('up --detach --node-id desk')
    await desk.shows('or Enter to begin a new mesh:')
    await desk.answer('')
    await desk.shows(/on lan0 \(192\.168\.77\.2\)\? \[Y\/n\]/)
    await desk.answer('')
    await desk.shows('[y/N]')
    await desk.answer('y')
    const words = /^ {2}([a-z]+ [a-z]+ [a-z]+)$/m
    await desk.shows(words)
    const [, shown = ''] = words.exec(await desk.screen()) ?? []

    await laptop.command('up --detach --node-id laptop')
    await laptop.shows('or Enter to begin a new mesh:')
    await laptop.answer(shown.toUpperCase())
    await laptop.shows('[Y/n]')
    await laptop.answer('')
    await laptop.shows('[y/N]')
    await laptop.answer('')
    await laptop.shows('laptop runs in the background')
    await laptop.command('run --on desk -- ip -brief address show lan0')
    await laptop.shows(/192\.168\.77\.2\/24.*home>$/s)
    const seconds = ((performance.now() - begun) / 1000).toFixed(1)
    process.stdout.write(`${commands.length} commands, ${seconds} s:\n${commands.join('\n')}\n`)
    expect(commands).toHaveLength(3)
    // Who answers a search first is a matter of chance; test/node/joining/three-words.test.ts has a neighbour who does.
    expect(heard).not.toContain('got the invite')
  },
)
