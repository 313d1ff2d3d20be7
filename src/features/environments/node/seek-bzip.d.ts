/** Types for the part of `seek-bzip` that this program uses, because the package ships none. */
declare module 'seek-bzip' {
  const Bunzip: { decode(input: Uint8Array): Uint8Array }
  export default Bunzip
}
