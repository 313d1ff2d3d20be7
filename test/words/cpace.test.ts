/** CPace against the test vectors of the draft (appendix B.3), and against `pakery-cpace` 0.6.2, an independent implementation in Rust. */
import { describe, expect, it, test } from 'vitest'
import { computeCpaceShare, deriveCpaceKey, utf8 } from '../../src/words/cpace.ts'

const bytes = (hex: string): Uint8Array => Uint8Array.from(Buffer.from(hex, 'hex'))
const hex = (data: Uint8Array): string => Buffer.from(data).toString('hex')

const DRAFT = {
  common: {
    password: 'Password',
    channel: bytes('0b415f696e69746961746f720b425f726573706f6e646572'),
    session: bytes('7e4b4791d6a8ef019b936c79fb7f2c57'),
  },
  ya: bytes('da3d23700a9e5699258aef94dc060dfda5ebb61f02a5ea77fad53f4ff0976d08'),
  yb: bytes('d2316b454718c35362d83d69df6320f38578ed5984651435e2949762d900b80d'),
  first: {
    share: bytes('d6bac480f2c386c394efc7c47adb9925dcd2630b64f240c50f8d0eec482b9157'),
    data: utf8('ADa'),
  },
  second: {
    share: bytes('3ea7e0b19560d7c0b0f5734f63b955286dfa8232b5ebe63324e2d9e7433f7258'),
    data: utf8('ADb'),
  },
  key: 'b69effbf61b51d56401c0f65601abe428de8206feaaf0e32198896dcae7b35cd2b38950a39dfd5d4a79164614c2984f7daa460b588c1e80c3fa2068af7900447',
}

describe('the test vectors of the draft', () => {
  const { common, ya, yb, first, second, key } = DRAFT
  it('both sides send the expected shares', () => {
    expect(hex(computeCpaceShare(common, ya))).toBe(hex(first.share))
    expect(hex(computeCpaceShare(common, yb))).toBe(hex(second.share))
  })

  it('both sides get the expected key', () => {
    const shares = { first, second }
    expect(hex(deriveCpaceKey(common.session, { own: ya, other: second.share }, shares))).toBe(key)
    expect(hex(deriveCpaceKey(common.session, { own: yb, other: first.share }, shares))).toBe(key)
  })

  it.each([
    ['the neutral element', '00'.repeat(32)],
    ['no element', '2b3c6b8c4f3800e7aef6864025b4ed79bd599117e427c41bd47d93d654b4a51c'],
    ['the element of the draft with another sign', `d6${'ff'.repeat(31)}`],
    ['too short', '00'.repeat(31)],
  ])('a share that is %s is refused', (_, share) => {
    expect(() => deriveCpaceKey(common.session, { own: ya, other: bytes(share) }, { first, second })).toThrow(
      'malformed share of the words',
    )
  })
})

/** Made with `pakery-cpace` 0.6.2, `pakery-crypto` 0.6.2 and random scalars. */
const RECORDED = [
  {
    words: 'tiger maple canoe',
    session: '01'.repeat(16),
    scalars: [
      '40cdaa8c55cb0354e15e6c08ca7dbfb6611e6b67ac76f0cb86c8d2c8d4115a09',
      '324bf185368db301ac4ccf66d915faffd56fbb976029cee4c52cffc282dc6a06',
    ],
    shares: [
      'c2535c0a905ec5fb35c7d9de0ad5e51c3629b14eab077677ae66cae3e337e27d',
      'f89268f669262ceb0bfdc7d195576e290b134c964e2cffad2d955e79ee681652',
    ],
    key: '7ec5dd418d8fce583e7fe6f4716ba7f7eb18a7747342e803c84938cc692f598abf467fd81ee5c3c058b4258a48ca1ec30f354ebe55ae60899df788dce1d1324c',
  },
  {
    words: 'abandon ability able',
    session: '02'.repeat(16),
    scalars: [
      '2793783bd86e759ff64e6c4cb4e6f65ebe9f2a3735b00dfb2848c0eeeeb83203',
      '5cfa750a82725a0403a6f06ede60b4cc60d19914edb0f58bae921b0239f25506',
    ],
    shares: [
      '4866a82c36da682bd01a5eed7c5534cb71caf8c067a10173dac64252dc62a96e',
      '2a940c0cd5d8890c8522e100e68ef9a4262444c67303d5b9029dec20555aad0c',
    ],
    key: '05e24cbdaa00dc59168efd52b8073f394e9dee6e137581d3d2e9837ba587b231f898877b94bbd03efcb61bd632ee579cb9a623fdad30c76d2f40d1f0b5ac7d66',
  },
  {
    words: 'zoo zone zero',
    session: '03'.repeat(16),
    scalars: [
      '1e2554ad882e34056daf1c2ec8ab4e2a11e1a0b27822b8bd4ca0f7bfb96db200',
      '6a45f5b325f8d34b1dc2e8117dd9bf512048c5e0cc12263b97847f49fc63c707',
    ],
    shares: [
      '86e3f8f607ed167715f63d40eeb99491f92a9dd93350a4e9a73f2c05529dbf7f',
      '3ef03c52d421a9b30069c6202a37f8ad2cc13488678c0b2e225617ca5c9fd072',
    ],
    key: '49a8da6320e5e9de9d6c4e092eb08bb6850c98ebf5f2fe46f31096fe600b91c3fb0dacc9092d7b03d6250b1ebf3e115b44575e6f7eb40a3a533eb777e39e3bf2',
  },
] as const

test.each(RECORDED)('another implementation gets the same shares and key for "$words"', (recorded) => {
  const session = bytes(recorded.session)
  const common = { password: recorded.words, channel: utf8('populi-mesh/words/v1'), session }
  const [a, b] = [bytes(recorded.scalars[0]), bytes(recorded.scalars[1])]
  expect([a, b].map((scalar) => hex(computeCpaceShare(common, scalar)))).toEqual(recorded.shares)
  const [first, second] = [
    { share: bytes(recorded.shares[0]), data: new Uint8Array() },
    { share: bytes(recorded.shares[1]), data: new Uint8Array() },
  ]
  const shares = { first, second }
  expect(hex(deriveCpaceKey(session, { own: a, other: second.share }, shares))).toBe(recorded.key)
  expect(hex(deriveCpaceKey(session, { own: b, other: first.share }, shares))).toBe(recorded.key)
})
