/** Nodes that run the built program, as users install it. */
import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { DemoNode } from '../testbeds/demo-node.ts'
import { formMesh } from '../testbeds/form-mesh.ts'
import type { Bench } from './bench.ts'
import { PopuliCluster } from './populi-cluster.ts'

const ROOT = new URL('../../', import.meta.url)
const BUILDER = fileURLToPath(new URL('bootstrap/build/main.ts', ROOT))
export const PROGRAM = fileURLToPath(new URL('dist/cli/main.js', ROOT))

/** Builds the program, as `npm run build` does. */
export const buildProgram = async (): Promise<unknown> => promisify(execFile)(process.execPath, [BUILDER])

export class PackagedNode extends DemoNode {
  protected override readonly program = PROGRAM
}

export class PackagedCluster extends PopuliCluster {
  override async start(): Promise<void> {
    await buildProgram()
    await super.start()
  }

  protected override newNode(init: ConstructorParameters<typeof DemoNode>): DemoNode {
    return new PackagedNode(...init)
  }
}

/** Starts the nodes `n1`, `n2` and so on, which end with the bench. @returns the first one. */
export async function packagedMesh(
  { options, folder, started }: Bench,
  env: Record<string, string> = {},
): Promise<DemoNode> {
  await buildProgram()
  const first = new PackagedNode(folder, 'n1', env)
  const others = Array.from(
    { length: options.nodes - 1 },
    (_, at) => new PackagedNode(folder, `n${at + 2}`, env),
  )
  await started({
    start: async () => void (await formMesh(first, others, () => undefined)),
    end: async () => void (await Promise.all([first, ...others].map((node) => node.end('SIGTERM')))),
  })
  return first
}
