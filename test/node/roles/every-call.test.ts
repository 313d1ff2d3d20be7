/** The rows of the table that concern one machine: what its user may do there, which HTTP routes it serves, and what it lets others use. */

import { request } from 'node:http'
import { Duplex } from 'node:stream'
import { describe, expect, it } from 'vitest'
import { CodedError, encode, type PeerId, ROLES, type Role, silentLogger } from '../../../src/base/index.ts'
import { LEGACY_ROUTES, ROUTES, type RouteName } from '../../../src/contract/index.ts'
import type { ROLES_BY_TREE_KIND, TreeRequest } from '../../../src/features/files/node/messages.ts'
import { serveFiles } from '../../../src/features/files/node/served-files.ts'
import { ControlServer } from '../../../src/node/control/control-server.ts'
import { controlSocketPath } from '../../../src/node/control/index.ts'
import { STREAM_HEADER_CHARS, STREAM_STATUS, StreamRouter } from '../../../src/node/peers/stream-router.ts'
import { RoleChecker } from '../../../src/node/roles/role-checker.ts'
import { ROLE_TABLE } from '../../../src/node/roles/role-table.ts'
import { listening } from '../../http/support/client.ts'
import { FakeControl } from '../control/fake-control.ts'
import { controlOf, temporaryFolder } from '../control/harness.ts'
import { allRoles, declarations } from '../support/declarations.ts'
import { A, pair, raw } from '../support/rpc-pair.ts'

const TABLE = await allRoles()

const allowed = (kind: keyof typeof TABLE, role: Role): readonly string[] =>
  Object.entries(TABLE[kind]).flatMap(([name, roles]) => (roles.includes(role) ? [name] : []))

const rightsOf = (role: Role): RoleChecker =>
  new RoleChecker({ self: A, roleOf: () => role, nameOf: () => 'box' })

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
    const server = new ControlServer(controlOf(new FakeControl()), parts)
    await server.start()
    const reached: string[] = []
    for (const [name, roles] of Object.entries(TABLE.control)) {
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
    const { ask } = await listening({
      refusal: (route) => rightsOf(role).refusalHere(ROLE_TABLE.route[route]),
    })
    const served: string[] = []
    for (const name of Object.keys(ROLE_TABLE.route) as RouteName[]) {
      const [method = '', path = ''] = name.split(' ')
      const { status, body } = await ask(path, { method, ...(method === 'POST' && { body: {} }) })
      if (status < 400 || !/the role of this machine|role\.not_allowed/.test(body)) served.push(name)
    }
    expect(served).toEqual(allowed('route', role))
  })
})

const TREES: { readonly [Kind in keyof typeof ROLES_BY_TREE_KIND]: TreeRequest } = {
  sent: { kind: 'sent', task: '1' },
  ahead: { kind: 'ahead', task: '1' },
  checkpoints: { kind: 'checkpoints', task: '1' },
  held: { kind: 'held', execution: '1' },
  made: { kind: 'made', execution: '1' },
  complete: { kind: 'complete', execution: '1', below: 'runs' },
  pending: { kind: 'pending', workspace: '1' },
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
      rpc: serving,
      transport: right,
      node: { rights: rightsOf(role), submitter: { find: reach }, queue: { isPreparedBy: reach } },
      lastCheckpoints: { onAsked: () => undefined },
      workerFiles: { checkpointsOf: reach, isRunning: reach, requireCollected: reach, deleteResults: reach },
      keeperFiles: { offered: () => new Map() },
      catchUp: reach,
      inputs: { serve: reach },
      client: { serve: async () => reach() },
      paths: {
        isGiven: (_: PeerId, { path }: { path: string }) => path === '/given',
        serve: async () => reach(),
      },
    } as never)
    const served: string[] = []
    for (const [name, tree] of Object.entries(TREES)) {
      const refusal: unknown = await asking
        .request(right.self, raw('files.serve'), encode(tree), 1)
        .catch((thrown) => thrown)
      expect(refusal).toBeInstanceOf(CodedError)
      if ((refusal as CodedError).code === reached.code) served.push(name)
    }
    expect(served).toEqual(allowed('tree', role))
  })

  it('opens its byte streams', async () => {
    let accept: (from: PeerId, stream: Duplex) => void = () => undefined
    const streams = {
      open: () => expect.fail(),
      onStream: (handler: typeof accept) => {
        accept = handler
      },
    }
    const router = new StreamRouter(streams, rightsOf(role))
    const kinds = (await declarations()).streams
    for (const kind of kinds)
      router.handle(kind, (_, stream) => void stream.write(Buffer.of(STREAM_STATUS.connected)))
    const opened: string[] = []
    for (const { name, header = 'x'.repeat(STREAM_HEADER_CHARS) } of kinds) {
      const answer = await new Promise((resolve) => {
        const stream = new Duplex({ read: () => undefined, write: (chunk: Buffer) => resolve(chunk[0]) })
        accept(A, stream)
        stream.push(header)
      })
      if (answer === STREAM_STATUS.connected) opened.push(name)
    }
    expect(opened).toEqual(allowed('stream', role))
  })
})

it('the table has a row for every route, and none for others', () => {
  const routes = Object.values({ ...ROUTES, ...LEGACY_ROUTES }).map(({ method, path }) => `${method} ${path}`)
  expect(Object.keys(ROLE_TABLE.route).toSorted()).toEqual(routes.toSorted())
})
