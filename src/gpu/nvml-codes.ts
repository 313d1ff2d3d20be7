/** The `nvmlReturn_t` codes that need special handling, from NVIDIA's public header `nvml.h`. */
export const NVML_SUCCESS = 0

export const NVML_ERROR = {
  invalidArgument: 2,
  notSupported: 3,
  noPermission: 4,
  notFound: 6,
  insufficientSize: 7,
  timeout: 10,
  functionNotFound: 13,
  gpuIsLost: 15,
  resetRequired: 16,
  versionMismatch: 18,
  unknown: 999,
} as const
