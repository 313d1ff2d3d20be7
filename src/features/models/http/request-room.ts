import { CodedError, LIMITS } from '../../../base/index.ts'

/** Counts open requests, and their bodies, which stay in memory for the next server. */
export class RequestRoom {
  private requests = 0
  private bytes = 0

  /** @throws CodedError `models.busy` */
  take(requests: number, bytes: number): void {
    if (this.requests + requests > LIMITS.modelRequestsMax || this.bytes + bytes > LIMITS.modelBodiesBytesMax)
      throw new CodedError('models.busy')
    this.requests += requests
    this.bytes += bytes
  }

  giveBack(requests: number, bytes: number): void {
    this.requests -= requests
    this.bytes -= bytes
  }
}
