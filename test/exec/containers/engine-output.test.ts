/** The texts are real output of podman 4.3 and Docker 20.10. */
import { expect, test } from 'vitest'
import { qualifyImageName } from '../../../src/exec/containers/arguments.ts'
import {
  findIgnoredLimitWarning,
  PullProgress,
  parseContainerStartError,
  parsePullError,
} from '../../../src/exec/containers/pull-progress.ts'

function linesOf(pieces: readonly string[]) {
  const progress = new PullProgress()
  return pieces.map((piece) => {
    // A terminal cuts its output anywhere.
    for (const part of [piece.slice(0, 9), piece.slice(9)]) progress.take(part)
    return progress.line
  })
}

test("podman's layers are added up, and its last line follows the download", () => {
  const blob = (id: string, rest: string) => `\x1b[1A\x1b[JCopying blob ${id} ${rest}\r\n`
  expect(
    linesOf([
      'Getting image source signatures\r\n',
      blob('2566b80d417a', '[=>------] 7.3MiB / 122.7MiB') + blob('26a3c87857f2', '[--------] 0.0b / 1.0GiB'),
      blob('2566b80d417a', 'done  '),
      `${blob('26a3c87857f2', 'done  ')}Storing signatures\r\n`,
    ]),
  ).toEqual(['Getting image source signatures', '7.7 MB of 1.2 GB', '129 MB of 1.2 GB', 'Storing signatures'])
})

test("Docker's download is not counted again while it is extracted", () => {
  const layer = (rest: string) => `\x1b[1A\x1b[2K\r2566b80d417a: ${rest}\r\x1b[1B`
  expect(
    linesOf([layer('Downloading [>    ]    553kB/128.6MB'), layer('Extracting [=>   ]  32.77kB/128.6MB')]),
  ).toEqual(['553 kB of 129 MB', '2566b80d417a: Extracting 32.77kB/128.6MB'])
})

test.each([
  ['python:3.12', 'docker.io/python:3.12'],
  ['pytorch/pytorch', 'docker.io/pytorch/pytorch'],
  ['ghcr.io/team/app:1.2', 'ghcr.io/team/app:1.2'],
  ['nas:5000/app', 'nas:5000/app'],
  ['localhost/app', 'localhost/app'],
])('%s is pulled as %s', (typed, full) => expect(qualifyImageName(typed)).toBe(full))

test('a missing image and an unreachable registry have different next steps', () => {
  const about = { engine: 'docker', image: 'nas:5000/nope' } as const
  const missing =
    'Error response from daemon: manifest for nas:5000/nope:latest not found: manifest unknown: manifest unknown'
  const refused =
    'Error response from daemon: Get "http://nas:5000/v2/": dial tcp 127.0.0.1:5000: connect: connection refused'
  expect(parsePullError(about, missing).hint).toContain('`docker login nas:5000`')
  expect(parsePullError(about, refused).hint).toContain('`docker pull nas:5000/nope`')
})

test('a failed start names its cause, without the long id and the log of the client', () => {
  const id = '6f38b19ced60ecc4fd56f54083e8d316206a2b4a5238c6cf6646d123e965c20d'
  const said = `Error: unable to start container ${id}: runc: runc create failed\ntime="2026-12-26T23:13:28Z" level=error msg="context canceled"\n`
  expect(parseContainerStartError({ engine: 'podman', image: 'app' }, said).message).toBe(
    'podman could not start a container of docker.io/app: unable to start container 6f38b19ced60: runc: runc create failed',
  )
})

test('a limit that podman only warns about is found', () => {
  const warning = 'Resource limits are not supported and ignored on cgroups V1 rootless systems'
  expect([findIgnoredLimitWarning(`${warning}\n`), findIgnoredLimitWarning('')]).toEqual([warning, undefined])
})
