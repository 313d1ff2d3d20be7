/**
 * A web application with SQLite, Jupyter and a container with a volume go through ten updates, a reboot and a power cut. The worker's
 * copies and podman's store are on a disk that loses what was not synced.
 */
import { spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { request } from 'node:http'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { expect, it, onTestFinished } from 'vitest'
import { EngineLab, LAB_UID, labBlocker } from '../../bootstrap/testbeds/containers/engine-lab.ts'
import { DemoNode } from '../../bootstrap/testbeds/demo-node.ts'
import { formMesh } from '../../bootstrap/testbeds/form-mesh.ts'

/** Debian's python3-jupyter-server, because the lab's account may be unable to reach another interpreter. */
const hasJupyter = spawnSync('/usr/bin/python3', ['-c', 'import jupyter_server.serverapp']).status === 0
const LOOP_DISK = new URL('../../bootstrap/testbeds/power/loop-disk.ts', import.meta.url).href
const PATIENT = { timeout: 300_000, interval: 200 }
const BROKEN_UPDATE = 4

const APP = `import http.server, sqlite3
db = sqlite3.connect("app.db", isolation_level=None)
db.executescript("pragma journal_mode=wal; create table if not exists rows (n)")
class App(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        if "?" in self.path: db.execute("insert into rows values (?)", [self.path.split("?")[1]])
        self.send_response(200); self.end_headers()
        self.wfile.write(" ".join(["VERSION", *(n for n, in db.execute("select n from rows"))]).encode())
http.server.HTTPServer(("127.0.0.1", 8001), App).serve_forever()`
const CGI = `#!/bin/sh
[ -z "$QUERY_STRING" ] || { echo $QUERY_STRING >> /data/rows; sync /data/rows /data; }
printf 'Content-Type: text/plain\\r\\n\\r\\n'; echo -n VERSION $(cat /data/rows 2>/dev/null)`

async function call(socketPath: string, path: string, body?: object): Promise<string> {
  const sent = request({ socketPath, path, method: body ? 'PUT' : 'GET', agent: false })
  const [response] = await once(sent.end(body && JSON.stringify(body)), 'response')
  expect(response.statusCode).toBeLessThan(300)
  return await text(response)
}

it.runIf(labBlocker() === undefined && hasJupyter)(
  'every acknowledged row is there, and one forward works throughout',
  { timeout: 1_800_000 },
  async () => {
    const lab = await EngineLab.open()
    onTestFinished(() => lab.close())
    const [work, disk] = [join(lab.folder, 'work'), join(lab.home, 'data')]
    const onDisk = (method: string) =>
      lab.asRoot([
        process.execPath,
        '-e',
        `import('${LOOP_DISK}').then((m) => new m.LoopDisk('${lab.folder}/disk', '${disk}').${method}())`,
      ])
    await onDisk('create')
    await lab.asRoot(['mkdir', join(disk, 'files')])
    const write = (path: string, content: string) => {
      mkdirSync(join(work, path, '..'), { recursive: true })
      writeFileSync(join(work, path), content, { mode: 0o755 })
    }
    const edit = (version: string, tail = '') => {
      write('web/app.py', tail + APP.replace('VERSION', version))
      write('box/cgi-bin/rows', CGI.replace('VERSION', version))
      write('box/start', `${tail}exec httpd -f -p 127.0.0.1:8002`)
      write('lab/version', version)
      write('lab/start', `${tail}exec /usr/bin/python3 -m jupyter_server --port 8003 --ServerApp.token=test`)
    }
    edit('v0')
    await lab.give(work)
    await lab.give(disk)
    const changes = ['--change', 'ENV PATH=/bin', '--change', 'VOLUME /data']
    await lab.asAccount(['podman', 'import', ...changes, join(lab.folder, 'image.tar'), 'box'])
    await lab.asRoot(['sync', '-f', disk])
    const [laptop, desk] = ['laptop', 'desk'].map((name) => {
      const env = {
        ...lab.env,
        POPULI_CONTAINERS_ENGINE: name === 'desk' ? 'podman' : 'off',
        POPULI_LEASE_TTL_MS: '20000',
      }
      return new DemoNode(work, name, env, undefined, lab.prefix)
    }) as [DemoNode, DemoNode]
    onTestFinished(async () => void (await Promise.all([laptop, desk].map((node) => node.end('SIGKILL')))))
    await formMesh(laptop, [desk], () => undefined)
    await desk.end('SIGTERM')
    await lab.asRoot(['rm', '-rf', join(desk.dataDir, 'files')])
    symlinkSync(join(disk, 'files'), join(desk.dataDir, 'files'))
    await desk.up()

    const servers = {
      web: ['--', 'python3', 'app.py'],
      box: ['--image', 'box', '--', 'sh', 'start'],
      lab: ['--', 'sh', 'start'],
    }
    const socketOf = (name: string) => join(work, `${name}.sock`)
    for (const [at, [name, command]] of Object.entries(servers).entries()) {
      await laptop.cli(
        ['submit', '--on', 'desk', '--restart', 'always', '--files', '--name', name, ...command],
        '',
        join(work, name),
      )
      const forward = laptop.start(['forward', name, `${8001 + at}`, '--socket', socketOf(name)])
      onTestFinished(() => void forward.kill())
    }
    const rows: string[] = []
    const contents = (name: string, body?: object) =>
      call(socketOf('lab'), `/api/contents/${name}?token=test`, body)
    const readAll = async () => {
      const [version, notebook] = [
        await contents('version'),
        rows.length === 0 ? undefined : await contents('notes.ipynb'),
      ]
      const cells = notebook ? JSON.parse(notebook).content.cells : []
      const ofJupyter = [
        JSON.parse(version).content,
        ...cells.map(({ source }: { source: string }) => source),
      ].join(' ')
      return [await call(socketOf('web'), '/'), await call(socketOf('box'), '/cgi-bin/rows'), ofJupyter]
    }
    const checkAndAdd = async (version: string) => {
      await expect.poll(readAll, PATIENT).toEqual(Array(3).fill([version, ...rows].join(' ')))
      rows.push(`row${rows.length}`)
      await call(socketOf('web'), `/?${rows.at(-1)}`)
      await call(socketOf('box'), `/cgi-bin/rows?${rows.at(-1)}`)
      const cells = rows.map((source) => ({ cell_type: 'markdown', metadata: {}, source }))
      await contents('notes.ipynb', {
        type: 'notebook',
        content: { cells, metadata: {}, nbformat: 4, nbformat_minor: 4 },
      })
    }
    /** `restart` exits with 1 if it sees a broken server end, which depends on the speed of the machine. */
    const restartAll = (isBroken: boolean) =>
      Promise.all(Object.keys(servers).map((name) => laptop[isBroken ? 'call' : 'cli'](['restart', name])))
    const reboot = async (isCut: boolean) => {
      if (isCut) await onDisk('cutPower')
      await desk.end(isCut ? 'SIGKILL' : 'SIGTERM')
      await lab
        .asRoot([
          'sh',
          '-c',
          `pkill -9 -u ${LAB_UID} -f 'catatonit|podman|conmon|httpd|jupyter_server|app.py|${desk.dataDir}/[ef]'; true`,
        ])
        .catch(() => undefined)
      await expect.poll(() => onDisk('unmount').then(() => true)).toBe(true)
      await lab.asRoot(['find', '/run/user/lab', '-mindepth', '1', '-delete'])
      await onDisk('mount')
      await desk.up()
    }

    await checkAndAdd('v0')
    for (let update = 1; update <= 10; update++) {
      edit(`v${update}`, update === BROKEN_UPDATE ? 'no such (\n' : '')
      await restartAll(update === BROKEN_UPDATE)
      if (update === BROKEN_UPDATE) {
        await expect
          .poll(async () => (await laptop.cli(['status'])).match(/keeps ending/g), PATIENT)
          .toHaveLength(3)
        continue
      }
      await checkAndAdd(`v${update}`)
      if (update !== 6 && update !== 8) continue
      await reboot(update === 8)
      await checkAndAdd(`v${update}`)
    }
    await expect.poll(readAll, PATIENT).toEqual(Array(3).fill(['v10', ...rows].join(' ')))
  },
)
