/** Parses the requests on `failover-sentinel-port`, which are all short. */
import { type ParsedRequest, parseArrayRequest } from '../base/request-parser.js';
import { splitWords } from '../config/quoting.js';

/** In bytes. An incomplete request is parsed again as it grows. */
const LONGEST_REQUEST = 16 * 1024;
const MOST_ARGUMENTS = 128;

/** The first request in `input`, a byte string. */
export function parseRequest(input: string): ParsedRequest {
  const start = input.slice(0, LONGEST_REQUEST);
  const parsed = start.startsWith('*')
    ? parseArrayRequest(start, MOST_ARGUMENTS, LONGEST_REQUEST)
    : parseInline(start);
  return parsed === 'incomplete' && start.length === LONGEST_REQUEST ? 'invalid' : parsed;
}

function parseInline(input: string): ParsedRequest {
  const end = input.indexOf('\n');
  if (end < 0) return 'incomplete';
  const args = splitWords(input.slice(0, end));
  // A web page can make a browser send commands in the body of an HTTP request.
  return args === null || /^(post|host:)$/i.test(args[0] ?? '') ? 'invalid' : { args, length: end + 1 };
}
