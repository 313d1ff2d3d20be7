/** The rows of the table that concern one machine: what its user may do there, which HTTP routes it serves, and what it lets others use. */
import { request } from 'node:http'
import { Duplex } from 'node:stream'
import { describe, expect, it } from 'vitest'
import { CodedError, encode, type PeerId, ROLES, type Role, silentLogger } from '../../../src/base/index.ts'
import { LEGACY_ROUTES, ROUTES, type RouteName } from '../../../src/contract/index.ts'
import type { FilesClient } from '../../../src/files/index.ts'
import { CALLS } from '../../../src/node/control/control-calls.ts'
import { controlSocketPath, createControlServer } from '../../../src/node/control/index.ts'
import type { TreeRequest } from '../../../src/node/files/messages.ts'
import { serveFiles } from '../../../src/node/files/served-files.ts'
import type { ServedPaths } from '../../../src/node/files/served-paths.ts'
import { FILES_TUNNEL, MODELS_STREAM } from '../../../src/node/forward/messages.ts'
import { ServedForwards, type ServedInit } from '../../../src/node/forward/served-forwards.ts'
import { Rights } from '../../../src/node/roles/rights.ts'
import { ROLE_TABLE } from '../../../src/node/roles/role-table.ts'
import { listening } from '../../http/support/client.ts'
import { FakeControl } from '../control/fake-control.ts'
import { temporaryFolder } from '../control/harness.ts'
import { A, pair } from '../support/rpc-pair.ts'

const allowed = (kind: keyof typeof ROLE_TABLE, role: Role): readonly string[] =>
  Object.entries(ROLE_TABLE[kind]).flatMap(([name, roles]) => (roles.includes(role) ? [name] : []))

const rightsOf = (role: Role): Rights => new Rights({ self: A, roleOf: () => role, nameOf: () => 'box' })

/** The status of a call that was sent without a proper body, and the error if its role was refused. */
function call(socketPath: string, name: string): Promise<{ code?: string; message?: string }> {
  const [method = '', path = ''] = name.split(' ')
  return new Promise((resolve, reject) => {
    const sent = request({ socketPath, method, path: path.replace(':id', '1'), agent: false }, (response) => {
      if (response.statusCode !== 403) {
        response.destroy()
        return resolve({})
      }
      response.toArray().then((chunks) => resolve(JSON.parse(Buffer.concat(chunks).toString())), reject)
    })
    sent.once('error', reject).end()
  })
}

describe.each(ROLES)('on a machine with the role %s', (role) => {
  it('the command line reaches the calls of the role, and hears in words why it does not reach the others', async () => {
    const dataDir = await temporaryFolder()
    const parts = { dataDir, logger: silentLogger, rights: rightsOf(role), onFatal: () => undefined }
    const server = createControlServer(new FakeControl(), parts)
    await server.start()
    const reached: string[] = []
    for (const [name, roles] of Object.entries(ROLE_TABLE.control)) {
      const { message } = await call(controlSocketPath(dataDir), name)
      if (message === undefined) reached.push(name)
      else
        expect(message).toContain(
          `box has the role ${role} in its mesh, and this needs the role ${roles.join(' or ')}`,
        )
    }
    await server.stop()
    expect(reached).toEqual(allowed('control', role))
  })

  it('older programs and new machines reach the routes of the role', async () => {
    const { ask } = await listening({ refusal: (route) => rightsOf(role).refusalHere('route', route) })
    const served: string[] = []
    for (const name of Object.keys(ROLE_TABLE.route) as RouteName[]) {
      const [method = '', path = ''] = name.split(' ')
      const { status, body } = await ask(path, { method, ...(method === 'POST' && { body: {} }) })
      if (status < 400 || !/the role of this machine|role\.not_allowed/.test(body)) served.push(name)
    }
    expect(served).toEqual(allowed('route', role))
  })
})

const TREES: { readonly [Kind in keyof typeof ROLE_TABLE.tree]: TreeRequest } = {
  sent: { kind: 'sent', task: '1' },
  checkpoints: { kind: 'checkpoints', task: '1' },
  held: { kind: 'held', execution: '1' },
  checkpoint: { kind: 'checkpoint', execution: '1', name: 'last' },
  made: { kind: 'made', execution: '1' },
  complete: { kind: 'complete', execution: '1', below: 'runs' },
  path: { kind: 'path', path: '/etc', copy: '1' },
  'given path': { kind: 'path', path: '/given', copy: '1' },
}

describe.each(ROLES)('a machine with the role %s', (role) => {
  it('gets the files of its part in a task, and files that others copy to it', async () => {
    const { asking, serving, right } = pair()
    const reached = new CodedError('files.forgotten', { id: '1' })
    const reach = (): never => {
      throw reached
    }
    serveFiles({
      ...{ rpc: serving, transport: right, rights: rightsOf(role), checkpointsOf: reach, findTask: reach },
      ...{ catchUp: reach, isAtWork: () => true },
      client: { serve: async () => reach() } as unknown as FilesClient,
      paths: {
        isGiven: (_: PeerId, { path }: { path: string }) => path === '/given',
        serve: async () => reach(),
      } as unknown as ServedPaths,
    })
    const served: string[] = []
    for (const [name, tree] of Object.entries(TREES)) {
      const refusal: unknown = await asking
        .request(right.self, 'files.serve', encode(tree), 1)
        .catch((thrown) => thrown)
      expect(refusal).toBeInstanceOf(CodedError)
      if ((refusal as CodedError).code === reached.code) served.push(name)
    }
    expect(served).toEqual(allowed('tree', role))
  })

  it('opens its byte streams', async () => {
    const { asking, serving, right, scheduler } = pair()
    let accept: (from: PeerId, stream: Duplex) => void = () => undefined
    new ServedForwards({
      ...{ rpc: serving, transport: right, scheduler, rights: rightsOf(role) },
      streams: { onStream: (handler: typeof accept) => (accept = handler) },
      ...{ events: { record: () => undefined }, nameOf: () => 'box', remote: { lends: true } },
      standing: () => ({ isQuarantined: false, isRetired: false, maintenance: undefined }),
      ...{
        filesPort: () => undefined,
        serveModels: (_: PeerId, stream: Duplex) => stream.write(Buffer.of(1)),
        ownPorts: () => new Set(),
        isAdmin: () => true,
        hasTaskHere: () => true,
      },
    } as unknown as ServedInit)
    const id = 'x'.repeat(FILES_TUNNEL.length)
    await asking.request(right.self, 'forward.open', encode({ id, port: 1 }), 1)
    const opened: string[] = []
    for (const [name, first] of Object.entries({ forward: id, files: FILES_TUNNEL, models: MODELS_STREAM })) {
      const answer = await new Promise<number>((resolve) => {
        const stream = new Duplex({
          read: () => undefined,
          write: (chunk: Buffer) => resolve(chunk[0] ?? -1),
        })
        accept(A, stream)
        stream.push(first)
      })
      // Nothing listens on these ports, which only an open stream learns.
      if (answer === 1) opened.push(name)
    }
    expect(opened).toEqual(allowed('stream', role))
  })
})

it('the table has a row for every call and route, and none for others', () => {
  expect(Object.keys(ROLE_TABLE.control).toSorted()).toEqual(Object.keys(CALLS).toSorted())
  const routes = Object.values({ ...ROUTES, ...LEGACY_ROUTES }).map(({ method, path }) => `${method} ${path}`)
  expect(Object.keys(ROLE_TABLE.route).toSorted()).toEqual(routes.toSorted())
})
