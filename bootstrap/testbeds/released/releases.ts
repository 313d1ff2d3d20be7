/**
 * The released versions of this program, the oldest first. A test in `test/upgrade` runs once for each of them to which it applies. Each release
 * adds one line, with a comment if something about that version is special.
 */
export interface Release {
  readonly version: string
  /** The full hash: a short one may become ambiguous. */
  readonly commit: string
}

export const RELEASES: readonly Release[] = [
  { version: '0.1.0', commit: '52036eaf7e35bac3c66dfcd1883040a55acf6a30' },
  { version: '0.2.0', commit: '7f633e348ae94ecd3cb24e6bff7d91fdb55ef292' },
  { version: '0.3.0', commit: 'b1bee8bb67212e4d41a291f890433096edda4380' },
  { version: '0.4.0', commit: 'df3f8463f30a8a4f6647594b0669bd0994fdc705' },
  { version: '0.5.0', commit: '4473f9cfd9da0b93659ef97a54fdc87ef32f2205' },
  { version: '0.6.0', commit: 'c8ddb0f35785f31317b380100a15ce6814acac6e' },
  { version: '0.7.0', commit: 'ec6653476b20ae27efb57122bddbd9e0e88b92b9' },
]

/** Version 0.1 has no features, no own keys and no expulsions, and stores neither schedules nor files nor the state of rules. */
export const BEFORE_0_2 = RELEASES.filter(({ version }) => version.startsWith('0.1.'))
export const SINCE_0_2 = RELEASES.filter((release) => !BEFORE_0_2.includes(release))

/** Version 0.3 adds AMD GPUs, and stores a task history, snapshots, kept tasks and secrets. */
export const BEFORE_0_3 = RELEASES.filter(({ version }) => /^0\.[12]\./.test(version))
export const SINCE_0_3 = RELEASES.filter((release) => !BEFORE_0_3.includes(release))

/** Version 0.4 stores file contents and a result log, and its guardian keeps detached tasks running without a node. */
export const SINCE_0_4 = SINCE_0_3.filter(({ version }) => !version.startsWith('0.3.'))

/** Version 0.5 stores the inputs of past runs, and keeps a server's data on its worker. */
export const SINCE_0_5 = SINCE_0_4.filter(({ version }) => !version.startsWith('0.4.'))

/** Version 0.6 stores copy records, environments, data sets and displaced files, and has one queue for all GPUs. */
export const BEFORE_0_6 = RELEASES.filter(({ version }) => /^0\.[1-5]\./.test(version))
export const SINCE_0_6 = RELEASES.filter((release) => !BEFORE_0_6.includes(release))
