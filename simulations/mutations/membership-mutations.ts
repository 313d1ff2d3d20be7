/** Mistakes that keep two members apart. */
import type { Mutation } from './mutation.ts'

export const MEMBERSHIP_MUTATIONS: readonly Mutation[] = [
  {
    name: 'left-member-not-dialled',
    why: 'A node stops dialling a member that has said goodbye, and waits for a call that cannot come.',
    edits: [
      {
        file: 'src/membership/table.ts',
        find: '(member) => member !== this.self))',
        replace: "(member) => member !== this.self && member.status !== 'left'))",
      },
    ],
    scenarios: ['one-way'],
  },
]
