/** A package index on loopback (PEP 503) with versions 1 to 9 of `tiny` and of a made-up `jax`, `setuptools` and `torch`, whose 9 has a build tag. Their programs print their versions. */
import { hash } from 'node:crypto'
import { once } from 'node:events'
import { createServer, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { zipSync } from 'fflate'

export function buildWheel(
  version: string,
  name = 'tiny',
  bytes = Buffer.alloc(0),
  pth = '',
  platform = 'any',
): Uint8Array {
  const info = `${name}-${version}.dist-info`
  const files = {
    [`${name}/__init__.py`]: `def main():\n    print("${name} ${version}")\n`,
    [`${name}/data`]: bytes,
    [`${name}/cfg.txt`]: 'default\n',
    [`${name}.pth`]: pth,
    ...(platform !== 'any' && { [`${name}/_fast.so`]: platform, [`${name}/_version.py`]: `# ${platform}` }),
    [`${info}/METADATA`]: `Metadata-Version: 2.1\nName: ${name}\nVersion: ${version}\n`,
    [`${info}/WHEEL`]: `Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-${platform}\n`,
    [`${info}/entry_points.txt`]: `[console_scripts]\n${name} = ${name}:main\n`,
  }
  const lines = Object.entries(files).map(
    ([path, content]) => `${path},sha256=${hash('sha256', content, 'base64url')},${content.length}\n`,
  )
  const record = `${lines.join('')}${info}/RECORD,,\n`
  const all = Object.entries({ ...files, [`${info}/RECORD`]: record })
  return zipSync(Object.fromEntries(all.map(([path, content]) => [path, Buffer.from(content)])), {
    mtime: '2020-01-01',
  })
}

export class PackageIndex {
  /** Every answer waits for this. */
  gate: Promise<unknown> = Promise.resolve()
  requests = 0
  /** The `.pth` file of each wheel. */
  pth = ''
  /** Each version has a wheel for these. */
  platforms = ['any']
  private readonly server: Server
  private readonly token: string | undefined

  /** @param login such as `ann:secret`. @param token must be in the path or the query. */
  constructor(login?: string, token?: string) {
    this.token = token
    this.server = createServer(({ url = '', headers }, response) => {
      this.requests += 1
      void this.gate.then(() => {
        const [, name, version, platform] =
          /\/(tiny|jax|setuptools|torch)(?:\/$|-(\d[^-]*)-py3-none-(\w+))/.exec(decodeURIComponent(url)) ?? []
        const links = [...'123456789', ...(name === 'torch' ? ['9+cpu'] : [])]
          .flatMap((one) => this.platforms.map((tag) => `${name}-${one}-py3-none-${tag}.whl`))
          .map((file) => `<a href="../${file}">${file}</a>`)
        if (login && headers.authorization !== `Basic ${btoa(login)}`) response.writeHead(401).end()
        else if (token && !url.includes(token)) response.writeHead(404).end()
        else if (version)
          response
            .setHeader('cache-control', 'max-age=600')
            .end(buildWheel(version, name, undefined, this.pth, platform))
        else if (name) response.writeHead(200, { 'content-type': 'text/html' }).end(links.join('\n'))
        else response.writeHead(404).end()
      })
    })
  }

  get url(): string {
    return `http://127.0.0.1:${(this.server.address() as AddressInfo).port}/${this.token ? `${this.token}/` : ''}simple`
  }

  async start(): Promise<this> {
    await once(this.server.listen(0, '127.0.0.1'), 'listening')
    return this
  }

  [Symbol.dispose](): void {
    this.server.close()
    this.server.closeAllConnections()
  }
}
