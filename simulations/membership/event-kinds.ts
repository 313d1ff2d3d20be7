/**
 * The kinds of events, and the meaning of their three numbers. They are numbers, because an event is one row of a typed
 * array.
 */

/** a: member, b: its generation. The core may have work that is due. */
export const TICK = 0
/** a: from, b: to, c: connection; ref: the message. */
export const MESSAGE = 1
/** a: relay, b: to, c: connection; ref: the broadcast. */
export const GOSSIP = 2
/** a: member, b: peer, c: connection. The other side or the network has closed it. */
export const CLOSED = 3
/** a: member, b: peer, c: 0 opened, 1 closed here, 2 closed by the peer. The core is informed. */
export const TOLD = 4
/** a: member, b: peer, c: generation. The pause before a dial is over. */
export const DIAL = 5
/** a: member, b: peer, c: generation. A dial was answered. */
export const DIALLED = 6
/** a: member, b: peer, c: generation. A dial without an answer has timed out. */
export const UNANSWERED = 7
/** a: member, b: peer, c: connection. Checks whether it is still used. */
export const IDLE = 8
/** a: member, b: peer, c: connection. The kernel has repeated data without an answer for long enough. */
export const GIVE_UP = 9
/** a: member. Gossip checks its mesh. */
export const MESH = 10
/** ref: a function. For the scripts of the cases. */
export const STAGED = 11
