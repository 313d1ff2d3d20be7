/** Images that have the entry points, users and file owners of popular ones, with shell scripts for programs. */
import { randomUUID } from 'node:crypto'
import type { EngineLab, EngineName } from '../../../bootstrap/testbeds/containers/engine-lab.ts'

interface ImageShape {
  /** A script that runs in the root folder of the image. */
  readonly files: string
  readonly settings: readonly string[]
  readonly args?: readonly string[]
}

const PRELUDE = `set -e
mkdir "$0"; cd "$0"; tar xf ../image.tar; mkdir -m 700 root
echo root:x:0:0::/root:/bin/sh > etc/passwd; echo users:x:100: > etc/group
script() { mkdir -p "$(dirname $1)"; printf '#!/bin/sh -e\\n%s\\n' "$2" > $1; chmod 755 $1; }
program() { script $1 "$2"'; touch ~/.cache "/out/$RESULT"; echo "$0 [$*] $(id -un) $HOME $PWD $ACTIVE"'; }
user() { echo $1:x:$2:100::/home/$1:/bin/sh >> etc/passwd; mkdir -p home/$1; chmod 700 home/$1; chown -R $2:100 home/$1 $3; }
`

export const IMAGE_SHAPES = {
  pytorch: {
    files: 'mkdir workspace; program opt/conda/bin/python :',
    settings: ['WORKDIR /workspace', 'CMD ["/bin/bash"]'],
    args: ['/opt/conda/bin/python', 'a b'],
  },
  ngc: {
    files: `program bin/python :; script opt/entry 'echo banner; export ACTIVE=cuda; exec "$@"'`,
    settings: ['ENTRYPOINT ["/opt/entry"]'],
    args: ['python'],
  },
  micromamba: {
    files: `program opt/conda/python 'touch /opt/conda/new'; script entry 'PATH=/opt/conda:$PATH; exec "$@"'; user mamba 57439 opt/conda`,
    settings: ['USER mamba', 'WORKDIR /tmp', 'ENTRYPOINT ["/entry"]', 'CMD ["/bin/bash"]'],
    args: ['python'],
  },
  jupyter: {
    files: `program home/jovyan/.local/lab '[ $(id -u) != 0 ]'; user jovyan 1000`,
    settings: ['USER 1000', 'WORKDIR /home/jovyan', 'CMD ["sh","-c","~/.local/lab"]'],
  },
  vllm: {
    files: 'program private/vllm :; chmod 700 private',
    settings: ['ENTRYPOINT ["/private/vllm","serve"]'],
    args: ['--model', 'small'],
  },
  comfyui: {
    files: `program app/main 'touch output/picture'; mkdir app/output`,
    settings: ['WORKDIR /app', 'CMD ["./main","--listen"]'],
  },
  distroless: {
    files: 'mv bin/busybox cp; rm -r bin; user nonroot 65532',
    settings: ['USER nonroot:users', 'ENTRYPOINT ["/cp","-v","/etc/group"]'],
    args: ['/out/distroless'],
  },
  tool: { files: 'program bin/tool :', settings: ['ENTRYPOINT ["tool"]', 'CMD ["--help"]'] },
} satisfies Record<string, ImageShape>

export async function buildShapedImage(
  lab: EngineLab,
  engine: EngineName,
  name: string,
  { files, settings }: ImageShape,
) {
  const folder = `${lab.folder}/${randomUUID()}`
  await lab.asRoot(['sh', '-c', `${PRELUDE}${files}; tar --numeric-owner -cf "$0.tar" .`, folder])
  const changes = ['ENV PATH=/bin', ...settings].flatMap((line) => ['--change', line])
  await lab.asAccount([engine, 'import', ...changes, `${folder}.tar`, name])
}
