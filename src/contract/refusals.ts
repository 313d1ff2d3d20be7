/** An error response of the legacy HTTP interface. `sentence` is the whole body and may be empty. Legacy clients fail if it is not ASCII. */
export interface LegacyErrorResponse {
  readonly status: number
  readonly sentence: string
  /** Whether the response has a `Retry-After` header. */
  readonly comeBack: boolean
}

export const legacyErrorResponse = (status: number, sentence = ''): LegacyErrorResponse => ({
  status,
  sentence,
  comeBack: status === 429 || status === 503,
})

/** A 503 for a missing setting. It has no `Retry-After`, because only the owner can fix the cause. */
const unconfigured = (sentence: string): LegacyErrorResponse => ({ status: 503, sentence, comeBack: false })

/** Error responses that any route can return. */
export const COMMON_ERROR_RESPONSES = {
  unauthorized: legacyErrorResponse(401, 'unauthorized'),
  untrustedNode: legacyErrorResponse(403, 'untrusted node'),
  /** Not part of the legacy interface. Stops DNS rebinding attacks when no token is configured. */
  otherHost: legacyErrorResponse(403, 'populi: without a token only localhost is served under its own name'),
  /** Rejects a local caller without a token that runs under another OS account. Not part of the legacy interface. */
  otherAccount: legacyErrorResponse(
    403,
    'populi: without a token only the account of the node is served; set VOX_MESH_TOKEN, or facade.otherAccounts = true',
  ),
  /** Rejects a caller without a token that could be a guest's sandboxed task. Not part of the legacy interface. */
  guest: legacyErrorResponse(
    403,
    "populi: a guest's task runs on this machine, so callers in a sandbox, a container or an SSH tunnel need a token; set VOX_MESH_TOKEN",
  ),
  unknownPath: legacyErrorResponse(404),
  wrongMethod: legacyErrorResponse(405),
  contentType: legacyErrorResponse(415, 'Expected request with `Content-Type: application/json`'),
  bodyTooLarge: legacyErrorResponse(413, 'Failed to buffer the request body: length limit exceeded'),
  /** A prefix: the JSON parser's error message is appended. */
  notJson: legacyErrorResponse(400, 'Failed to parse the request body as JSON: '),
  /** A prefix: the description of the mismatch is appended. */
  wrongShape: legacyErrorResponse(422, 'Failed to deserialize the JSON body into the target type: '),
  tooLargeForMesh: legacyErrorResponse(413, 'populi: larger than the mesh can hold'),
  tooMany: legacyErrorResponse(429, 'populi: too many requests from this address'),
  /** The mesh is temporarily unavailable. Clients do not treat a 503 as a lost lease. */
  notNow: legacyErrorResponse(503, 'populi: the mesh cannot answer now, try again'),
  /** Clients repeat the request, and so go on when the switch is turned on again. */
  switchedOff: legacyErrorResponse(
    503,
    'populi: this route is switched off on this machine, `populi switch` there shows why',
  ),
  /** Returned by a machine without the admin role, because only admins serve legacy clients. */
  notHere: unconfigured(
    'populi: the role of this machine does not allow this request, use the address of a machine with the role admin',
  ),
  defect: legacyErrorResponse(500, 'populi: unexpected failure, see the log of the node'),
} as const satisfies Readonly<Record<string, LegacyErrorResponse>>

const claimerBlank = legacyErrorResponse(400, 'populi: claimer_node_id required')
const leaseBlank = legacyErrorResponse(400, 'populi: lease_id required')
const nodeBlank = legacyErrorResponse(400, 'populi: node_id required')
const claimerUnknown = legacyErrorResponse(403, 'populi: unknown claimer_node_id (join node first)')
const unknown = legacyErrorResponse(404)

/** Errors for a node that an admin has barred from work. Legacy clients do not know "retired", so it is reported as quarantined. */
const stopped = {
  'lease.holder_quarantined': legacyErrorResponse(403, 'populi: claimer node is quarantined'),
  'lease.holder_retired': legacyErrorResponse(403, 'populi: claimer node is quarantined'),
  'lease.holder_in_maintenance': legacyErrorResponse(403, 'populi: claimer node is in maintenance mode'),
} as const

const held = legacyErrorResponse(409, 'populi: scope_key already leased to another node')

/** Route-specific refusals. A key with a dot is a mesh error code that the route translates; other keys name the route's own checks. */
export const ROUTE_ERROR_RESPONSES = {
  registration: {
    otherScope: legacyErrorResponse(403, 'populi scope mismatch: set VOX_MESH_SCOPE_ID to match server'),
  },
  leave: { unknown },
  bootstrap: {
    notEnabled: legacyErrorResponse(404, 'bootstrap exchange is not enabled'),
    used: legacyErrorResponse(410, 'bootstrap token already consumed'),
    expired: legacyErrorResponse(410, 'bootstrap token expired'),
    wrongToken: legacyErrorResponse(401, 'invalid bootstrap token'),
    noMeshToken: unconfigured('server missing VOX_MESH_TOKEN'),
  },
  deliver: {
    senderBlank: legacyErrorResponse(
      400,
      'populi: sender_agent_id required (non-empty decimal digit string)',
    ),
    receiverBlank: legacyErrorResponse(
      400,
      'populi: receiver_agent_id required (non-empty decimal digit string)',
    ),
    senderNoDigits: legacyErrorResponse(
      400,
      'populi: sender_agent_id must be a non-empty decimal digit string (orchestrator agent id)',
    ),
    receiverNoDigits: legacyErrorResponse(
      400,
      'populi: receiver_agent_id must be a non-empty decimal digit string (orchestrator agent id)',
    ),
    halfAttested: legacyErrorResponse(
      400,
      'populi: payload_blake3_hex and worker_ed25519_sig_b64 must both be set or both omitted',
    ),
    attestedType: legacyErrorResponse(
      400,
      'populi: attestation fields are only allowed for job_result and job_fail',
    ),
    noVerifyKey: unconfigured(
      'populi: VOX_MESH_WORKER_RESULT_VERIFY_KEY is not configured (required when attestation is present)',
    ),
    digestNoHex: legacyErrorResponse(400, 'invalid payload_blake3_hex'),
    digestLength: legacyErrorResponse(400, 'payload_blake3_hex must represent 32 bytes (64 hex chars)'),
    otherDigest: legacyErrorResponse(400, 'populi: payload_blake3_hex does not match payload'),
    signatureNoBase64: legacyErrorResponse(400, 'populi: invalid worker_ed25519_sig_b64'),
    signatureLength: legacyErrorResponse(400, 'populi: Ed25519 signature must be 64 bytes'),
    wrongSignature: legacyErrorResponse(400, 'populi: worker_ed25519_sig_b64 verification failed'),
    'mail.full': COMMON_ERROR_RESPONSES.notNow,
  },
  inbox: { 'claimer.unknown': claimerUnknown },
  ack: { 'mail.unknown': unknown },
  claimRenew: {
    claimerBlank,
    'claimer.unknown': legacyErrorResponse(403, 'populi: unknown claimer_node_id'),
    ...stopped,
    'mail.unknown': unknown,
    'mail.not_claimer': legacyErrorResponse(409, 'populi: lease renew only for active lease holder'),
  },
  grant: {
    scopeKeyBlank: legacyErrorResponse(400, 'populi: scope_key required (non-empty)'),
    scopeKeyLong: legacyErrorResponse(400, 'populi: scope_key exceeds max length (2048)'),
    claimerBlank,
    'claimer.unknown': claimerUnknown,
    ...stopped,
    'lease.held': held,
    'lease.cooling': held,
  },
  renew: {
    leaseBlank,
    claimerBlank,
    'claimer.unknown': claimerUnknown,
    ...stopped,
    'lease.unknown': unknown,
    'lease.revoked': unknown,
    'lease.not_holder': legacyErrorResponse(409, 'populi: exec lease renew only for active lease holder'),
  },
  release: {
    leaseBlank,
    claimerBlank,
    'claimer.unknown': claimerUnknown,
    'lease.unknown': unknown,
    'lease.not_holder': legacyErrorResponse(409, 'populi: exec lease release only for active lease holder'),
  },
  order: { nodeBlank, 'member.unknown': unknown },
  revoke: { leaseBlank, 'lease.unknown': unknown },
} as const satisfies Readonly<Record<string, Readonly<Record<string, LegacyErrorResponse>>>>
