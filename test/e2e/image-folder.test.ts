/** torchvision reads a data set on a worker that cannot make mounts. `bootstrap/testbeds/torch/install.sh --vision` installs it. */
import { existsSync } from 'node:fs'
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { EngineLab, labBlocker } from '../../bootstrap/testbeds/containers/engine-lab.ts'
import { DemoNode } from '../../bootstrap/testbeds/demo-node.ts'
import { formMesh } from '../../bootstrap/testbeds/form-mesh.ts'
import { ROOT } from '../slices.ts'
import { typedIn } from './support/mesh.ts'

const TORCH = join(ROOT, 'node_modules/.cache/torchvision')
const PYTHON = join(TORCH, 'bin/python')

/** The lab's image, with the parts of glibc that conda-forge expects of a system. */
const BUILD_IMAGE = `
libs=$(dirname $(ldd /bin/bash | grep -o '/[^ ]*/libc.so.6'))
for name in m dl rt util pthread resolv; do cp --parents -L $libs/lib$name.so.? image; done
tar -C image -c . | docker import --change 'ENV PATH=/bin' - glibc
`

const DRAW = `
import os
from PIL import Image
for shade, name in enumerate(['cat'] * 4 + ['dog'] * 4):
    os.makedirs(f'work/project/data/{name}', exist_ok=True)
    Image.new('RGB', (8, 8), (shade, 0, 0)).save(f'work/project/data/{name}/{shade}.png')
`

const TRAIN = `
import errno
from torch.utils.data import DataLoader, get_worker_info
from torchvision.datasets import ImageFolder
from torchvision.transforms import PILToTensor

images = ImageFolder('data', PILToTensor(), lambda label: (label, get_worker_info().id))
for pixels, (labels, workers) in DataLoader(images, batch_size=4, num_workers=2):
    print(workers[0].item(), images.classes[labels[0]], pixels[:, 0, 0, 0].tolist())
try:
    open('data/cat/new.png', 'wb')
except OSError as error:
    print(errno.errorcode[error.errno])
`

describe.skipIf(labBlocker() !== undefined || !existsSync(PYTHON))('2 real nodes, one with Docker', () => {
  let lab: EngineLab | undefined
  let nodes: DemoNode[] = []
  let run: (...options: string[]) => ReturnType<typeof typedIn>

  beforeAll(async () => {
    lab = await EngineLab.open()
    await lab.start('docker')
    await lab.asRoot(['sh', '-ec', BUILD_IMAGE])
    await lab.asRoot([PYTHON, '-c', DRAW])
    const work = join(lab.folder, 'work')
    await writeFile(join(work, 'project/train.py'), TRAIN)
    await mkdir(join(work, 'bin'))
    const refusal = '#!/bin/sh\necho "bwrap: No permissions to create new namespace" >&2; exit 1\n'
    await writeFile(join(work, 'bin/bwrap'), refusal, { mode: 0o755 })
    await lab.give(work)
    const env = {
      ...lab.env,
      PATH: `${join(work, 'bin')}:${lab.env['PATH']}`,
      POPULI_CONTAINERS_ENGINE: 'docker',
      POPULI_PATHS: `torch=${TORCH}`,
      POPULI_LEASE_TTL_MS: '120000',
    }
    const laptop = new DemoNode(work, 'laptop', env, undefined, lab.prefix)
    const attic = new DemoNode(work, 'attic', env, undefined, lab.prefix)
    nodes = [laptop, attic]
    await formMesh(laptop, [attic], () => undefined)
    const task = ['--on=attic', '--files', '--dataset=data', '--path=torch', '--', '@torch/bin/python']
    run = (...options) => typedIn(join(work, 'project'), laptop, ['run', ...options, ...task, 'train.py'])
  })

  afterAll(async () => {
    await Promise.all(nodes.map((one) => one.end('SIGKILL')))
    await lab?.close()
  })

  it.each([
    ['plainly', [], 'EACCES'],
    ['in an image', ['--image=glibc'], 'EROFS'],
  ])('two loader processes read an `ImageFolder` %s, and a write fails', async (_, options, error) => {
    const { out, err, code } = await run(...options)
    expect({ out, code }, err).toEqual({ out: `0 cat [0, 1, 2, 3]\n1 dog [4, 5, 6, 7]\n${error}\n`, code: 0 })
  })
})
