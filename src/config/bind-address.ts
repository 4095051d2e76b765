/** '*' and '::*' are the wildcard addresses; a leading '-' marks an address that may be missing on this machine. */
export function parseBindAddress(address: string): { name: string; host: string; optional: boolean } {
  const optional = address.startsWith('-');
  const name = optional ? address.slice(1) : address;
  const host = name === '*' ? '0.0.0.0' : name === '::*' ? '::' : name;
  return { name, host, optional };
}
