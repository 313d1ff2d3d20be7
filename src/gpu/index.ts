/**
 * gpu: reports what the drivers know about this machine's GPUs, and decides nothing. Each driver is asked in a separate
 * process, so that one that hangs blocks neither the node nor the other driver. If a driver or its library is missing or too
 * old, the result says so with a reason.
 *
 *   NvidiaClient ── ProbeProcess ══ IPC ══ probe-main ── NvmlDriver ── NvmlLibrary (koffi) ── libnvidia-ml.so.1
 *   AmdClient    ── ProbeProcess ══ IPC ══ probe-main ── AmdDriver ── /sys and /proc
 */
export { ALLOCATION_MIB, type Allocation, allocateOnGpus } from './allocation.ts'
export { captureGpus, type GpuCapture } from './capture.ts'
export { CudaCheck, type CudaFailure } from './cuda-check.ts'
export type { GpuPowerState } from './device-power.ts'
export { AmdClient, NvidiaClient } from './driver-client.ts'
export { type DeviceProcess, type DriverSample, isMpsServer, type SampledGpu } from './driver-sample.ts'
export { findSystemGpus, type SystemGpu } from './system-gpus.ts'
