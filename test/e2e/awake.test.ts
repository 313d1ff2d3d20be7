/** Which work of real nodes takes a sleep lock. Scripts play the programs of the system; `test/packages` has a real logind. */
import { existsSync } from 'node:fs'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { isOnBattery } from '../../src/os/linux/power.ts'
import { PlayedServer } from '../features/models/http/played-server.ts'
import { TestMesh } from './support/mesh.ts'
import { addressOf, answerer, chat, modelsEnv } from './support/models.ts'

const LOCK = '#!/bin/sh\ncase "$1" in --mode=delay) exit 1;; esac\ntouch "$0.held"; cat; rm "$0.held"\n'
const PROGRAMS = ['systemd-inhibit', 'gnome-session-inhibit']

let bin: string
let server: PlayedServer
let mesh: TestMesh

beforeAll(async () => {
  bin = await mkdtemp(join(tmpdir(), 'populi-locks-'))
  for (const name of PROGRAMS) await writeFile(join(bin, name), LOCK, { mode: 0o755 })
  server = await PlayedServer.start('big')
  const env = {
    ...modelsEnv(server.address),
    POPULI_KEEP_AWAKE: 'true',
    PATH: `${bin}:${process.env['PATH']}`,
  }
  mesh = await TestMesh.form(['desk'], env)
})

afterAll(async () => {
  server.close()
  await mesh?.end()
  await rm(bin, { recursive: true, force: true })
})

const held = () => PROGRAMS.filter((name) => existsSync(join(bin, `${name}.held`)))

it.skipIf(isOnBattery())(
  '1 real node: a request for a model holds both locks, which end with a killed node',
  async () => {
    const desk = mesh.get('desk')
    const url = await addressOf(desk)
    await expect.poll(() => answerer(chat(url, 'big'))).toBe('desk')
    const [arrived, asked] = [server.next(), chat(url, 'big').catch(() => undefined)]
    await arrived
    await expect.poll(held).toEqual(PROGRAMS)
    await desk.end('SIGKILL')
    await asked
    await expect.poll(held).toEqual([])
  },
)
