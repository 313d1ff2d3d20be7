/** Verifies a result that its worker has signed. The checks run in the legacy server's order, because the first failure is reported. */
import { type deliverRequestShape, ROUTE_ERROR_RESPONSES, type ValueOfShape } from '../contract/index.ts'
import { blake3Hex } from './blake3.ts'
import { verifyEd25519 } from './node-signature.ts'
import { Refused } from './reply.ts'

const refusals = ROUTE_ERROR_RESPONSES.deliver

/** @param verifyKey the 32 bytes of the worker's public key. @throws Refused 400, 503 */
export async function verifyResultSignature(
  message: ValueOfShape<typeof deliverRequestShape>,
  verifyKey: Uint8Array | undefined,
): Promise<void> {
  const digest = message.payload_blake3_hex?.trim() ?? ''
  const signature = message.worker_ed25519_sig_b64?.trim() ?? ''
  if (digest === '' && signature === '') return
  if (digest === '' || signature === '') throw new Refused(refusals.halfAttested)
  if (!/^job_(result|fail)$/i.test(message.message_type.trim())) throw new Refused(refusals.attestedType)
  if (verifyKey === undefined) throw new Refused(refusals.noVerifyKey)
  if (!/^([0-9a-f]{2})+$/i.test(digest)) throw new Refused(refusals.digestNoHex)
  if (digest.length !== 64) throw new Refused(refusals.digestLength)
  if ((await blake3Hex(Buffer.from(message.payload))) !== digest.toLowerCase())
    throw new Refused(refusals.otherDigest)
  const bytes = Buffer.from(signature, 'base64')
  if (bytes.toString('base64') !== signature) throw new Refused(refusals.signatureNoBase64)
  if (bytes.length !== 64) throw new Refused(refusals.signatureLength)
  if (!verifyEd25519(verifyKey, Buffer.from(digest, 'hex'), bytes)) throw new Refused(refusals.wrongSignature)
}
