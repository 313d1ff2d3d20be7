import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { OwnCgroupLimits } from '../../src/os/linux/own-limits.ts'

const GIB = 2 ** 30
const NO_LIMIT_V1 = '9223372036854771712'
const V2 = '35 24 0:30 / /sys/fs/cgroup rw,nosuid shared:9 - cgroup2 cgroup2 rw,nsdelegate'

/** @param files below /sys/fs/cgroup. */
function limitsOf(
  groups: string,
  mounts: string,
  files: Readonly<Record<string, string | number>>,
): OwnCgroupLimits {
  const root = mkdtempSync(join(tmpdir(), 'populi-groups-'))
  onTestFinished(() => rmSync(root, { recursive: true }))
  const all = { '../../../proc/self/cgroup': groups, '../../../proc/self/mountinfo': mounts, ...files }
  for (const [name, text] of Object.entries(all)) {
    const path = join(root, 'sys/fs/cgroup', name)
    mkdirSync(dirname(path), { recursive: true })
    writeFileSync(path, `${text}\n`)
  }
  return new OwnCgroupLimits(64 * GIB, root)
}

test('version 2: the lowest limits of the group and its ancestors count, and cached files are free', () => {
  const limits = limitsOf('0::/pod/box/node', V2, {
    'pod/cpu.max': '150000 100000',
    'pod/cpu.stat': 'usage_usec 7000\nuser_usec 5000',
    'pod/memory.max': 8 * GIB,
    'pod/memory.current': 7.5 * GIB,
    'pod/box/cpu.max': '400000 100000',
    'pod/box/memory.max': 2 * GIB,
    'pod/box/memory.current': 2 * GIB,
    'pod/box/memory.stat': `anon 1\ninactive_file ${GIB / 2}\nactive_file ${GIB / 4}`,
    'pod/box/node/cpu.max': 'max 100000',
    'pod/box/node/memory.max': 'max',
  })
  expect(limits).toMatchObject({ cores: 1.5, memoryBytes: 2 * GIB })
  expect([limits.availableBytes(), limits.usedCpuMs()]).toEqual([GIB / 2, 7])
})

test('version 2: a container with a namespace has its limits at the top', () => {
  const limits = limitsOf('0::/', V2, {
    'cpu.max': '100000 100000',
    'memory.max': 2 * GIB,
    'memory.high': GIB,
  })
  expect(limits).toMatchObject({ cores: 1, memoryBytes: GIB })
})

test('version 1: a container has its own group mounted, and an ancestor that it cannot see has the limit', () => {
  const mounts = [
    '40 36 0:33 /docker/abc /sys/fs/cgroup/cpu,cpuacct ro master:1 - cgroup cgroup rw,cpu,cpuacct',
    '41 36 0:34 /docker/abc /sys/fs/cgroup/cpuset ro - cgroup cgroup rw,cpuset',
    '42 36 0:35 /docker/abc /sys/fs/cgroup/memory ro - cgroup cgroup rw,memory',
    '43 36 0:36 / /sys/fs/cgroup/unified rw - cgroup2 cgroup2 rw',
  ]
  const limits = limitsOf(
    '4:memory:/docker/abc\n3:cpuset:/docker/abc\n2:cpu,cpuacct:/docker/abc\n0::/',
    mounts.join('\n'),
    {
      'cpu,cpuacct/cpu.cfs_quota_us': 25_000,
      'cpu,cpuacct/cpu.cfs_period_us': 50_000,
      'cpu,cpuacct/cpuacct.usage': 3e6,
      'memory/memory.limit_in_bytes': NO_LIMIT_V1,
      'memory/memory.usage_in_bytes': 2 * GIB,
      'memory/memory.stat': `inactive_file 0\nhierarchical_memory_limit ${4 * GIB}\ntotal_inactive_file ${GIB}`,
    },
  )
  expect(limits).toMatchObject({ cores: 0.5, memoryBytes: 4 * GIB })
  expect([limits.availableBytes(), limits.usedCpuMs()]).toEqual([3 * GIB, 3])
})

test('no limit: none is set, it exceeds the machine, or the system has no control groups', () => {
  const v1 = '40 36 0:33 / /sys/fs/cgroup/all rw - cgroup cgroup rw,cpu,memory'
  const unset = {
    'all/cpu.cfs_quota_us': -1,
    'all/cpu.cfs_period_us': 100_000,
    'all/memory.limit_in_bytes': NO_LIMIT_V1,
  }
  for (const limits of [limitsOf('1:cpu,memory:/', v1, unset), limitsOf('', '', {})]) {
    const found = [limits.cores, limits.memoryBytes, limits.availableBytes()]
    expect([...found.map(Number.isFinite), limits.usedCpuMs()]).toEqual([false, false, false, undefined])
  }
})
