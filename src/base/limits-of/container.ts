/** The part of the limits about containers. */
export const CONTAINER_LIMITS = {
  /** Engines accept 255 characters for the name of an image, to which a tag and a digest are added. A longer one is refused. */
  imageNameCharsMax: 512,
  /** A line of a container engine that is shown as progress or in an error. The rest is cut off. */
  engineLineCharsMax: 400,
} as const
