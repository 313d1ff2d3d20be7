/**
 * Stub wheels of PyTorch, JAX and their CUDA libraries, with the dependencies of the real ones. It plays PyPI over HTTP, and
 * download.pytorch.org behind a proxy that reaches no other host.
 */
import { execFileSync } from 'node:child_process'
import { hash } from 'node:crypto'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { createServer, type RequestListener } from 'node:http'
import { createServer as createTlsServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { getCACertificates } from 'node:tls'
import { zipSync } from 'fflate'

const HOST = 'download.pytorch.org'
const [LINUX, MAC] = ['manylinux_2_17_x86_64', 'macosx_11_0_arm64']

/** The CUDA version on PyPI comes first. */
const TORCH = {
  '2.7.1': ['12.6', '12.8'],
  '2.9.1': ['12.8', '12.6', '13.0'],
  '2.14.1': ['13.0', '12.6', '13.2'],
  '2.15.0': ['13.2', '13.4'],
  '2.16.0': ['13.2', '13.4', '13.5'],
}
const ROCMS = { '2.9.1': '6.4', '2.14.1': '7.14', '2.16.0': '10.2' }

const runtimeOf = (cuda: string): string => `nvidia-cuda-runtime${cuda.startsWith('12') ? '-cu12' : ''}`
const zip = (files: Record<string, string>): Uint8Array =>
  zipSync(Object.fromEntries(Object.entries(files).map(([path, text]) => [path, Buffer.from(text)])), {
    mtime: '2020-01-01',
  })

function listWheelFiles(name: string, version: string, modules: object, lines: string[] = [], tag = 'any') {
  const info = `${name.replaceAll('-', '_')}-${version}.dist-info`
  const files: Record<string, string> = {
    ...modules,
    [`${info}/METADATA`]: [
      'Metadata-Version: 2.1',
      `Name: ${name}`,
      `Version: ${version}`,
      ...lines,
      '',
    ].join('\n'),
    [`${info}/WHEEL`]: `Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-${tag}\n`,
  }
  const record = Object.entries(files).map(
    ([path, text]) => `${path},sha256=${hash('sha256', text, 'base64url')},${text.length}\n`,
  )
  return { ...files, [`${info}/RECORD`]: `${record.join('')}${info}/RECORD,,\n` }
}

/** Its module has the variables of its build. */
const BACKEND = `import json, os, zipfile
def build_wheel(folder, config_settings=None, metadata_directory=None):
    seen = [os.environ.get(name, "-") for name in ("CMAKE_ARGS", "FORCE_CUDA", "TORCH_CUDA_ARCH_LIST")]
    with zipfile.ZipFile(folder + "/llama-1-py3-none-any.whl", "w") as wheel:
        for path, text in json.load(open("files.json")).items(): wheel.writestr(path, text)
        wheel.writestr("llama/built.so", " ".join(seen))
    return "llama-1-py3-none-any.whl"
`

export class TorchIndex {
  /** The paths of the wheels that were downloaded. */
  readonly downloads: string[] = []
  /** The download of a wheel waits for this. */
  gate: Promise<unknown> = Promise.resolve()
  /** By path, such as `/whl/cu126/torch/torch-….whl`. */
  private readonly files = new Map<string, Uint8Array>()
  private readonly server = createServer((request, response) => this.answer(request, response))
  private readonly folder: string

  constructor(folder: string) {
    this.folder = folder
    const add = (
      index: string,
      name: string,
      version: string,
      modules: object,
      lines?: string[],
      tag = 'any',
    ) =>
      this.files.set(
        `${index}/${name}/${name.replaceAll('-', '_')}-${version}-py3-none-${tag}.whl`,
        zip(listWheelFiles(name, version, modules, lines, tag)),
      )
    const onLinux = (requirement: string): string => `Requires-Dist: ${requirement}; sys_platform == "linux"`
    const addTorch = (index: string, version: string, cuda: string | undefined, tag = LINUX): void => {
      const needs = cuda ? [`${runtimeOf(cuda)}==${cuda}`, `nvidia-cudnn-cu${cuda.slice(0, 2)}`] : []
      add(
        index,
        'torch',
        version,
        { 'torch.py': `cuda = "${tag === MAC ? 'mac' : (cuda ?? 'cpu')}"` },
        [...needs, 'filelock'].map(onLinux),
        tag,
      )
    }
    for (const [version, cudas] of Object.entries(TORCH)) {
      for (const tag of [LINUX, MAC]) addTorch('/simple', version, cudas[0], tag)
      addTorch('/whl/cpu', `${version}+cpu`, undefined)
      for (const cuda of cudas) {
        const [backend, major] = [`cu${cuda.replace('.', '')}`, cuda.slice(0, 2)]
        addTorch(`/whl/${backend}`, `${version}+${backend}`, cuda)
        for (const index of ['/simple', `/whl/${backend}`]) {
          add(index, runtimeOf(cuda), cuda, {})
          // As with the real ones, both major versions have the same path.
          add(index, `nvidia-cudnn-cu${major}`, '9', { 'cudnn.py': `cuda = "${major}"` })
        }
      }
    }
    addTorch('/simple', '1.12.1', undefined)
    add('/whl/cu116', 'torch', '1.12.1+cu116', { 'torch.py': 'cuda = "11.6"' })
    for (const [version, rocm] of Object.entries(ROCMS)) {
      const index = `/whl/rocm${rocm}`
      // Earlier builds contain their libraries.
      const needs = ['triton-rocm', 'filelock', ...(rocm === '6.4' ? [] : [`rocm[libraries]==${rocm}.*`])]
      add(
        index,
        'torch',
        `${version}+rocm${rocm}`,
        { 'torch.py': `cuda = "rocm${rocm}"` },
        needs.map(onLinux),
      )
      add(index, 'triton-rocm', rocm, {})
      add(index, 'rocm', rocm, {}, [
        'Provides-Extra: libraries',
        'Requires-Dist: rocm-sdk-core; extra == "libraries"',
      ])
      add(index, 'rocm-sdk-core', rocm, { 'rocm_sdk.py': `cuda = "sdk${rocm}"` })
    }
    add('/simple', 'rocm-sdk-core', '99', { 'rocm_sdk.py': 'cuda = "namesake"' })
    // Each index has its own package of this name and version.
    for (const index of new Set(['/private', ...[...this.files.keys()].map((path) => join(path, '../..'))]))
      add(index, 'filelock', '1', { 'filelock.py': `index = "${index}"` })
    const extras = ['12', '13'].flatMap((major) => {
      const needs = [`nvidia-cudnn-cu${major}`, runtimeOf(major)].map(onLinux)
      add('/simple', `jax-cuda${major}-plugin`, '0.8.0', { [`jax_cuda${major}.py`]: '' }, needs)
      return [
        `Provides-Extra: cuda${major}`,
        `Requires-Dist: jax-cuda${major}-plugin; extra == "cuda${major}"`,
      ]
    })
    add('/simple', 'jax', '0.8.0', { 'jax.py': '' }, extras)
    const ofTensorflow = ['Provides-Extra: and-cuda', 'Requires-Dist: nvidia-cudnn-cu12; extra == "and-cuda"']
    add('/simple', 'tensorflow', '2.20.0', { 'tensorflow.py': '' }, ofTensorflow)
    add('/simple', 'mlx', '1', { 'mlx.py': '' })
    const source = {
      'llama-1/pyproject.toml':
        '[project]\nname="llama"\nversion="1"\n[build-system]\nrequires=[]\nbuild-backend="backend"\nbackend-path=["."]',
      'llama-1/backend.py': BACKEND,
      'llama-1/files.json': JSON.stringify(listWheelFiles('llama', '1', { 'llama/__init__.py': '' })),
    }
    this.files.set('/simple/llama/llama-1.zip', zip(source))
  }

  private readonly answer: RequestListener = async ({ url = '', method }, response) => {
    const path = decodeURIComponent(url)
    const file = this.files.get(path)
    const names = [...this.files.keys()].flatMap((one) =>
      one.startsWith(path) ? one.slice(path.length) : [],
    )
    if (file) {
      if (method === 'GET') this.downloads.push(path)
      await this.gate
      response.setHeader('cache-control', 'max-age=600').setHeader('content-length', file.length).end(file)
    } else if (names.length === 0) response.writeHead(404).end()
    else
      response
        .writeHead(200, { 'content-type': 'text/html' })
        .end(names.map((name) => `<a href="${encodeURIComponent(name)}">${name}</a>`).join('\n'))
  }

  get url(): string {
    return `http://127.0.0.1:${(this.server.address() as AddressInfo).port}`
  }

  /** For a machine that trusts this index. It still downloads uv from PyPI. */
  get variables(): Record<string, string> {
    const NODE_EXTRA_CA_CERTS = join(this.folder, 'trusted.pem')
    return { HTTPS_PROXY: this.url, NO_PROXY: '127.0.0.1,files.pythonhosted.org', NODE_EXTRA_CA_CERTS }
  }

  async start(): Promise<this> {
    const create = (name: string, ...options: string[]): Buffer[] => {
      const words = `req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=${name} -keyout ${name}.key -out ${name}.pem`
      execFileSync('openssl', [...words.split(' '), ...options], { cwd: this.folder, stdio: 'pipe' })
      return ['pem', 'key'].map((end) => readFileSync(join(this.folder, `${name}.${end}`)))
    }
    const [authority] = create('authority')
    const signed = `-CA authority.pem -CAkey authority.key -addext subjectAltName=DNS:${HOST} -addext basicConstraints=CA:FALSE`
    const [cert, key] = create(HOST, ...signed.split(' '))
    writeFileSync(join(this.folder, 'trusted.pem'), [...getCACertificates('extra'), authority].join('\n'))
    const secure = createTlsServer({ cert, key }, this.answer)
    this.server.on('connect', ({ url }, socket) => {
      socket.on('error', () => undefined)
      if (url !== `${HOST}:443`) return void socket.end('HTTP/1.1 403 Forbidden\r\n\r\n')
      socket.write('HTTP/1.1 200 OK\r\n\r\n')
      secure.emit('connection', socket)
    })
    await once(this.server.listen(0, '127.0.0.1'), 'listening')
    return this
  }

  close(): void {
    this.server.close()
    this.server.closeAllConnections()
  }
}
