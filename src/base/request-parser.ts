/** Parses short requests in RESP, for the few connections that the core does not read. Strings are latin1 bytes. */

export type ParsedRequest = { readonly args: string[]; readonly length: number } | 'incomplete' | 'invalid';

/** The array of bulk strings at the start of `input`, which has at most `maxArguments` of at most `maxBytes` each. */
export function parseArrayRequest(input: string, maxArguments: number, maxBytes: number): ParsedRequest {
  let at = 0;
  const header = (type: string, most: number): number | 'incomplete' | 'invalid' => {
    if (at < input.length && input[at] !== type) return 'invalid';
    const end = input.indexOf('\r\n', at);
    const digits = input.slice(at + 1, end < 0 ? undefined : end);
    if (end < 0) return /^\d*\r?$/.test(digits) ? 'incomplete' : 'invalid';
    if (!/^\d+$/.test(digits) || Number(digits) > most) return 'invalid';
    at = end + 2;
    return Number(digits);
  };
  const count = header('*', maxArguments);
  if (typeof count === 'string') return count;
  const args: string[] = [];
  while (args.length < count) {
    const length = header('$', maxBytes);
    if (typeof length === 'string') return length;
    if (input.length < at + length + 2) return 'incomplete';
    if (!input.startsWith('\r\n', at + length)) return 'invalid';
    args.push(input.slice(at, at + length));
    at += length + 2;
  }
  return { args, length: at };
}
