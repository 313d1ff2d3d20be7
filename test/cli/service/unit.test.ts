import { expect, test } from 'vitest'
import { dataDirOfUnit, renderSystemdUnit, type SystemdUnitSpec } from '../../../src/cli/service/unit.ts'

const SPEC: SystemdUnitSpec = {
  kind: 'user',
  program: { argv: ['/usr/bin/populi'], env: {} },
  dataDir: '/home/ada/.local/share/populi',
  searchPath: '/usr/bin:/bin',
  stopGraceMs: 2000,
  hardening: 'none',
}

test('a unit of an ordinary account', () => {
  expect(
    renderSystemdUnit(SPEC),
  ).toBe(`# Written by \`populi service install\`. Put your own changes into \`systemctl --user edit populi\`, which keeps them.
[Unit]
Description=Populi Mesh node
StartLimitIntervalSec=0
ConditionFileIsExecutable=/usr/bin/populi

[Service]
Type=notify
ExecStart="/usr/bin/populi" "up" "--data-dir" "/home/ada/.local/share/populi"
Environment="PATH=/usr/bin:/bin"
WorkingDirectory=~
Restart=always
RestartSec=5
RestartPreventExitStatus=2 3 4 6
TimeoutStartSec=900
TimeoutStopSec=62
WatchdogSec=60
WatchdogSignal=SIGKILL
KillMode=mixed
OOMPolicy=continue
Delegate=cpu memory
ExecStopPost=-/bin/sh -c "file=/sys/fs/cgroup$$(sed -n 's|^0::||; s|/[.]control$$|/cgroup.subtree_control|p' /proc/self/cgroup | tail -n 1); if [ -f \\"$$file\\" ]; then echo -cpu -memory >\\"$$file\\"; fi; echo \\"$$SERVICE_RESULT\\" >\\"$$0\\"" "/home/ada/.local/share/populi/exec/service-result"

[Install]
WantedBy=default.target

[X-Populi]
DataDir="/home/ada/.local/share/populi"
`)
})

test('a unit of root starts with the machine, and its commands have a HOME', () => {
  const text = renderSystemdUnit({ ...SPEC, kind: 'system', dataDir: '/srv/populi' })
  expect(text).toContain('\nUser=root\n')
  expect(text).toContain('\nRequiresMountsFor="/srv/populi"\n')
  expect(text).toContain('\nWantedBy=multi-user.target\n')
})

test('spaces, quotes, backslashes, % and $ stay text', () => {
  const dataDir = `/d e/100%h/"q"/$HOME/back\\slash/'s'`
  const program = { argv: ['/p$A%h r/node', '--flag=$A'], env: { A: '$B %h' } }
  const text = renderSystemdUnit({ ...SPEC, program, dataDir })
  expect(text).toContain(
    String.raw`ExecStart="/p$A%%h r/node" "--flag=$$A" "up" "--data-dir" "/d e/100%%h/\"q\"/$$HOME/back\\slash/'s'"`,
  )
  expect(text).toContain('Environment="A=$B %%h" "PATH=/usr/bin:/bin"\n')
  expect(dataDirOfUnit(text)).toBe(dataDir)
})

test('a long grace for commands gives the node more time to stop', () => {
  expect(renderSystemdUnit({ ...SPEC, stopGraceMs: 300_500 })).toContain('\nTimeoutStopSec=361\n')
})

test('a witness may use its own folder and the network, and little else', () => {
  const full = renderSystemdUnit({ ...SPEC, hardening: 'full' })
  for (const line of ['ProtectSystem=strict', `ReadWritePaths="${SPEC.dataDir}"`, 'NoNewPrivileges=yes'])
    expect(full).toContain(`\n${line}\n`)
  const calls = renderSystemdUnit({ ...SPEC, hardening: 'calls' })
  expect(calls).toContain('\nNoNewPrivileges=yes\n')
  expect(calls).not.toContain('ProtectSystem')
  // An ordinary account may not set this one.
  expect(full).not.toContain('CapabilityBoundingSet')
})

test('a unit that somebody else wrote has no data directory', () => {
  expect(dataDirOfUnit('[Service]\nExecStart=/usr/bin/populi up\n')).toBeUndefined()
})
