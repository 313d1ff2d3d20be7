/** What can be known of a browser that signs in. */

/** Each browser also names those further down, so the order matters. */
const PROGRAMS = { Edge: /Edg\w*\//, Firefox: /Firefox|FxiOS/, Chrome: /Chrome|CriOS/, Safari: /Safari/ }
const SYSTEMS = ['Android', 'iPhone', 'iPad', 'Windows', 'Mac', 'Linux']

/** Such as `Firefox on Android`. The name is made of our own words, because the header can contain anything. */
export function browserName(userAgent: string): string {
  const [program = 'a browser'] = Object.entries(PROGRAMS).find(([, sign]) => sign.test(userAgent)) ?? []
  const system = SYSTEMS.find((name) => userAgent.includes(name))
  return system === undefined ? program : `${program} on ${system}`
}
