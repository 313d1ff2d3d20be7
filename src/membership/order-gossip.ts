/** Admin orders on the gossip topic. Any node may publish them, because each order carries its issuer's signature. */
import { z } from 'zod'
import { LIMITS } from '../base/index.ts'
import { signedOrderSchema } from './order.ts'

export const adminOrdersMessageSchema = z.object({
  type: z.literal('orders'),
  orders: z.array(signedOrderSchema).min(1).max(LIMITS.ordersPerGossipMax).readonly(),
})
export type AdminOrdersMessage = Readonly<z.output<typeof adminOrdersMessageSchema>>
