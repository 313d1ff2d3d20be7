/** The part of the limits about containers. */
export const CONTAINER_LIMITS = {
  /** Engines accept 255 characters for the name of an image, to which a tag and a digest are added. A longer one is refused. */
  imageNameCharsMax: 512,
  /** A line of a container engine that is shown as progress or in an error. The rest is cut off. */
  engineLineCharsMax: 400,
  /** Layers whose progress is added up during a pull. Engines mount at most 128. Further ones are not counted. */
  imageLayersMax: 256,
  /** Time for which a pull may show no progress. Podman says nothing while it unpacks a layer, which takes minutes on a slow disk. After it, the task fails. */
  pullSilenceMsMax: 1_800_000,
  /** Time for an engine to find an image or create a container, which may wait for a layer of another pull. After it, the task fails. */
  enginePrepareMsMax: 300_000,
  /** Time for an engine to answer while a container is ended. After it, the node tries again in the background. */
  engineEndMsMax: 10_000,
  /** Time between two tries to remove containers while the engine does not answer. */
  engineRetryMsMin: 15_000,
  /** Time between two checks of an engine that does not work. Tasks with an image wait meanwhile, or go elsewhere. */
  engineCheckMsMin: 5000,
  /** Output of one call of an engine, enough for the ids of 15,000 containers. With more, the call counts as failed. */
  engineOutputBytesMax: 1_048_576,
  /** A line in the env file for a container engine, which reads at most 64 KiB. A longer variable goes through a pipe. */
  envFileLineBytesMax: 60_000,
  /** Entries of a named path that are checked for links which a container cannot follow, top level first. The rest is not checked, so that a large data set does not delay the start. */
  mountLinkScanEntriesMax: 2000,
} as const
