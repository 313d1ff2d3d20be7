/**
 * The certificate of a façade with TLS. Certificate files are usually replaced every few weeks. So the files are
 * checked when a client connects, at most every ten seconds, and later connections get the new certificate. That needs
 * no watcher, signal or timer.
 */
import { readFileSync, statSync } from 'node:fs'
import type { Server } from 'node:http'
import { createSecureContext, Server as SecureServer, type SecureVersion } from 'node:tls'
import { type Clock, CodedError, describeFileError, type Logger } from '../base/index.ts'

export interface TlsFiles {
  /** PEM, including the intermediate certificates. */
  readonly certificate: string
  readonly key: string
  readonly minVersion: SecureVersion
}

const POLL_AGAIN_MS = 10_000

interface TlsOptions {
  readonly cert: Buffer
  readonly key: Buffer
  readonly minVersion: SecureVersion
}

export class ReloadingTlsCertificate {
  readonly options: TlsOptions
  private readonly files: TlsFiles
  private readonly clock: Clock
  private readonly logger: Logger
  private changedAt: string
  private polledAtMs: number

  /** @throws CodedError `config.invalid` when a file is missing, or the files do not belong together. */
  constructor(files: TlsFiles, { clock, logger }: { readonly clock: Clock; readonly logger: Logger }) {
    this.files = files
    this.clock = clock
    this.logger = logger
    this.polledAtMs = clock.now()
    this.changedAt = changeOf(files)
    this.options = read(files)
  }

  /**
   * Replaces the certificate when the files have changed. If the new pair cannot be used, that is logged and the old
   * one stays.
   */
  keepFresh(server: Server): void {
    server.on('connection', () => {
      const now = this.clock.now()
      if (now - this.polledAtMs < POLL_AGAIN_MS || !(server instanceof SecureServer)) return
      this.polledAtMs = now
      try {
        const changedAt = changeOf(this.files)
        if (changedAt === this.changedAt) return
        this.changedAt = changedAt
        server.setSecureContext(read(this.files))
        this.logger.info({ certificate: this.files.certificate }, 'the façade has a new certificate')
      } catch (thrown) {
        this.logger.error({ err: thrown }, 'the new certificate of the façade cannot be used')
      }
    })
  }
}

function read(files: TlsFiles): TlsOptions {
  try {
    const { minVersion } = files
    const options = { cert: readFileSync(files.certificate), key: readFileSync(files.key), minVersion }
    createSecureContext(options)
    return options
  } catch (cause) {
    throw unusable(files, cause)
  }
}

function changeOf(files: TlsFiles): string {
  try {
    return [files.certificate, files.key].map((path) => statSync(path).mtimeMs).join()
  } catch (cause) {
    throw unusable(files, cause)
  }
}

const OPENSSL_WORDS: Readonly<Record<string, string>> = {
  ERR_OSSL_PEM_NO_START_LINE: 'one of the two files is not a PEM file',
  ERR_OSSL_X509_KEY_VALUES_MISMATCH: 'the key belongs to another certificate',
}

function unusable({ certificate, key }: TlsFiles, cause: unknown): CodedError {
  const problem = describeFileError(cause)
  const source = OPENSSL_WORDS[problem] ?? problem
  const accepts = 'a certificate and its key, in PEM files that this user can read'
  return new CodedError(
    'config.invalid',
    { key: 'facade.tlsCertificate', got: `${certificate}, ${key}`, source, accepts },
    { cause },
  )
}
