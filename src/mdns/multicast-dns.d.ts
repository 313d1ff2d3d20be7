/** Types for the parts of `multicast-dns` that this program uses, because the package ships none. */
declare module 'multicast-dns' {
  interface Question {
    readonly name: string
    readonly type: string
  }

  type DnsRecord = { readonly name: string; readonly ttl: number } & (
    | { readonly type: 'PTR' | 'A'; readonly data: string }
    | { readonly type: 'SRV'; readonly data: { readonly port: number; readonly target: string } }
  )

  interface Answers {
    readonly answers: readonly DnsRecord[]
    readonly additionals: readonly DnsRecord[]
  }

  interface Sender {
    readonly address: string
  }

  export interface MulticastDns {
    on(event: 'query', handler: (query: { readonly questions: readonly Question[] }) => void): this
    on(event: 'response', handler: (response: Answers, from: Sender) => void): this
    /** `error` is emitted when the port cannot be used, and `warning` for any other failure. */
    on(event: 'error' | 'warning', handler: (error: Error) => void): this
    /** Emitted when the socket has joined the multicast group on its interface. */
    on(event: 'networkInterface', handler: () => void): this
    query(name: string, type: 'PTR'): void
    respond(answers: Answers): void
    destroy(): void
  }

  export default function create(options: {
    /** The address of the outgoing interface. */
    readonly interface: string
    readonly bind: string
  }): MulticastDns
}
