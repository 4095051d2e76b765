/** Parses the requests on `failover-sentinel-port`, which are all short. */
import { splitWords } from '../config/quoting.js';

/** In bytes. An incomplete request is parsed again as it grows. */
const LONGEST_REQUEST = 16 * 1024;
const MOST_ARGUMENTS = 128;

type Parsed = { readonly args: string[]; readonly length: number } | 'incomplete' | 'invalid';

/** The first request in `input`, a byte string. */
export function parseRequest(input: string): Parsed {
  const start = input.slice(0, LONGEST_REQUEST);
  const parsed = start.startsWith('*') ? parseArray(start) : parseInline(start);
  return parsed === 'incomplete' && start.length === LONGEST_REQUEST ? 'invalid' : parsed;
}

function parseInline(input: string): Parsed {
  const end = input.indexOf('\n');
  if (end < 0) return 'incomplete';
  const args = splitWords(input.slice(0, end));
  // A web page can make a browser send commands in the body of an HTTP request.
  return args === null || /^(post|host:)$/i.test(args[0] ?? '') ? 'invalid' : { args, length: end + 1 };
}

function parseArray(input: string): Parsed {
  let at = 0;
  const header = (type: string, most: number) => {
    const end = input.indexOf('\r\n', at);
    if (end < 0) return 'incomplete';
    const digits = input.slice(at + 1, end);
    if (input[at] !== type || !/^\d+$/.test(digits) || Number(digits) > most) return 'invalid';
    at = end + 2;
    return Number(digits);
  };
  const count = header('*', MOST_ARGUMENTS);
  if (typeof count === 'string') return count;
  const args: string[] = [];
  while (args.length < count) {
    const length = header('$', LONGEST_REQUEST);
    if (typeof length === 'string') return length;
    if (input.length < at + length + 2) return 'incomplete';
    if (!input.startsWith('\r\n', at + length)) return 'invalid';
    args.push(input.slice(at, at + length));
    at += length + 2;
  }
  return { args, length: at };
}
