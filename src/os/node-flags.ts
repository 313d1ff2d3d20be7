/** The flags of every Node.js process that populi starts. SIGUSR1 would open a debugger on a port that any account can reach. */
export const NODE_FLAGS = ['--disable-sigusr1'] as const
