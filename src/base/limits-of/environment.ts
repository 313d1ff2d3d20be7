import { KiB, MiB } from '../units.ts'

/** The part of the limits about Python environments. */
export const ENVIRONMENT_LIMITS = {
  /** Packages of one environment. Anaconda's has about 550. With more, the task is refused. */
  environmentPackagesMax: 5000,
  /** Package indexes of one environment. With more, the task is refused. */
  environmentIndexesMax: 64,
  /** Requirements files that include each other, in which indexes are looked for. With more, the task is refused. */
  requirementFilesMax: 200,
  /** A requirements file, a lock file or the settings of an installer. A larger one is named as unreadable, and goes only to trusted workers. */
  dependencyFileBytesMax: 64 * MiB,
  /** The compressed files of the packages that came from no index. Every record of the task has them. A package that does not fit is named. */
  uploadedPackagesBytesMax: 256 * KiB,
  /** CUDA builds of one version of a framework, among which a worker chooses. PyTorch has three. */
  gpuBuildsMax: 16,
  /** The files of one such package. One with more is named. */
  uploadedPackageFilesMax: 2000,
  /** The files in `site-packages` that were edited after their installation. With more, the task is refused. */
  editedModulesBytesMax: MiB,
  /** The record of an environment, or its uploaded packages, without compression. A worker builds nothing from a larger one. */
  unpackedEnvironmentBytesMax: 16 * MiB,
  /** Scripts and Makefiles that are searched for a program of the environment. */
  environmentScriptsMax: 20,
  /** Environments whose records a node keeps in memory. Further ones are read again. */
  rememberedEnvironmentsMax: 16,
  /** After a failed build, tasks start without their environment for this long, so that a sweep does not wait for the network each time. */
  failedBuildRememberedMs: 60_000,
  /** The end of an installer's output, in which its error is looked for. */
  installerOutputCharsMax: 256 * KiB,
} as const
