/** Encodes a command as a RESP array. Arguments and result are latin1 bytes. */
export function command(...args: string[]): string {
  return `*${args.length}\r\n${args.map((arg) => `$${arg.length}\r\n${arg}\r\n`).join('')}`;
}
