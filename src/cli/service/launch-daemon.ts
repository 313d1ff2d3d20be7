/** Writes the property list of a node's launch daemon (launchd.plist(5)), and reads what `launchctl print` says about it. */
import { nodeLogPath } from '../detached-node.ts'
import type { RelaunchCommand } from './program.ts'

interface DaemonSpec {
  readonly label: string
  readonly user: string
  readonly home: string
  readonly program: RelaunchCommand
  readonly dataDir: string
  /** The `PATH` in which the node looks for programs, such as git. */
  readonly searchPath: string
}

type Value = string | number | boolean | readonly string[] | { readonly [key: string]: Value }

/** Seconds that launchd waits before killing a stopping node. A Mac runs no tasks, so the node only has to release its leases. */
export const LAUNCHD_STOP_TIMEOUT_S = 60

export function renderLaunchdPlist({ label, user, home, program, dataDir, searchPath }: DaemonSpec): string {
  const daemon: Value = {
    Label: label,
    UserName: user,
    ProgramArguments: [...program.argv, 'up', '--data-dir', dataDir],
    EnvironmentVariables: { ...program.env, HOME: home, PATH: searchPath },
    WorkingDirectory: home,
    RunAtLoad: true,
    // Restart only after a failure. `populi down` can then stop the node with a clean exit, which needs no sudo password.
    KeepAlive: { SuccessfulExit: false },
    ExitTimeOut: LAUNCHD_STOP_TIMEOUT_S,
    // With the default process type, macOS throttles the node's CPU and disk use, which delays heartbeats.
    ProcessType: 'Interactive',
    // Without this key, reading a file that iCloud has evicted fails with EDEADLK.
    MaterializeDatalessFiles: true,
    StandardErrorPath: nodeLogPath(dataDir),
  }
  return [
    '<?xml version="1.0" encoding="UTF-8"?>',
    '<!DOCTYPE plist PUBLIC "-//Apple//DTD PLIST 1.0//EN" "http://www.apple.com/DTDs/PropertyList-1.0.dtd">',
    '<plist version="1.0">',
    ...linesOf(daemon),
    '</plist>\n',
  ].join('\n')
}

function linesOf(value: Value): readonly string[] {
  if (typeof value === 'string') return [`<string>${escaped(value)}</string>`]
  if (typeof value === 'number') return [`<integer>${value}</integer>`]
  if (typeof value === 'boolean') return [`<${value}/>`]
  const [tag, inner] = Array.isArray(value)
    ? ['array', value.flatMap(linesOf)]
    : ['dict', Object.entries(value).flatMap(([key, one]) => [`<key>${escaped(key)}</key>`, ...linesOf(one)])]
  return [`<${tag}>`, ...inner.map((line) => `  ${line}`), `</${tag}>`]
}

const escaped = (text: string): string => text.replace(/[&<>\r\n]/g, (char) => `&#${char.charCodeAt(0)};`)

/** Extracts the data directory from a plist that `renderLaunchdPlist` generated. */
export function dataDirOfPlist(text: string): string | undefined {
  const [, found] = /<string>--data-dir<\/string>\s*<string>([^<]*)</.exec(text) ?? []
  return found?.replace(/&#(\d+);/g, (_, code: string) => String.fromCharCode(Number(code)))
}

export interface LaunchdJob {
  readonly pid: number | undefined
  /** How many times launchd has started the job since loading it. */
  readonly runs: number
  /** How the job's last process failed; `undefined` after a clean exit. */
  readonly failure: string | undefined
}

/** @param text the output of `launchctl print`. Only top-level fields (indented by one tab) are read. */
export function parseLaunchdJob(text: string): LaunchdJob {
  const field = (name: string): string | undefined => new RegExp(`^\t${name} = (.*)$`, 'm').exec(text)?.[1]
  const code = Number.parseInt(field('last exit code') ?? '', 10)
  const signal = field('last terminating signal')
  const killed = signal === undefined ? undefined : `a signal ended it (${signal})`
  return {
    pid: Number(field('pid')) || undefined,
    runs: Number(field('runs') ?? 0),
    failure: killed ?? (code > 0 ? `it ended with exit code ${code}` : undefined),
  }
}
