/** A command finds a data set through a link in its copy, which is no input and no result. */

/** The subfolder of `files` in a worker's data directory. */
export const DATASETS_FOLDER = 'datasets'

const TARGET = new RegExp(`^/.*/files/${DATASETS_FOLDER}/[^/]+/tree$`, 's')

export const isDatasetTarget = (target: string): boolean => TARGET.test(target)
