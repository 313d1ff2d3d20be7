/** The load generator: a separate process beside the servers, which the bench controls. */
import { assert } from '../../src/base/index.ts'
import { answerCalls } from './called-process.ts'
import { openEtcdLockService } from './etcd-lock-service.ts'
import { openHttpLockService } from './http-lock-service.ts'
import { Load } from './load.ts'
import type { LoadCall } from './load-process.ts'
import type { LockService, LockServiceSpec } from './lock-service.ts'
import { openPopuliLockService } from './populi-lock-service.ts'

async function open(spec: LockServiceSpec): Promise<LockService> {
  switch (spec.kind) {
    case 'populi':
      return openPopuliLockService(spec)
    case 'etcd':
      return openEtcdLockService(spec)
    case 'http':
      return openHttpLockService(spec)
  }
}

let service: LockService | undefined
let load: Load | undefined

async function answer(call: LoadCall): Promise<unknown> {
  if (call.type === 'open') {
    service = await open(call.spec)
    load = new Load(service)
    return
  }
  assert(load !== undefined, 'open comes first')
  switch (call.type) {
    case 'measure':
      return load.measure(call.clients, call.warmUpMs, call.measureMs)
    case 'grant':
      return load.grant(call.clients, call.count)
    case 'start':
      return load.warmUp(call.clients)
    case 'watch':
      return load.watch(call.server)
    case 'recovered':
      return load.recovered()
    case 'stop':
      return load.stop()
  }
}

answerCalls<LoadCall>(answer, () => process.exit())
