/** The options of valkey-cli that `kvasir cli` refuses, each with what to do instead. */
const REMEDIES: Readonly<Record<string, string>> = {
  '--latency-dist': 'Use --latency-history.',
  '--intrinsic-latency': "Node's garbage collector would distort the result. Use valkey-cli.",
  '--lru-test': 'Use valkey-cli.',
  '--replica': 'MONITOR shows the commands that a server runs.',
  '--slave': 'MONITOR shows the commands that a server runs.',
  '--ldb': 'Use valkey-cli for the Lua debugger.',
  '--ldb-sync-mode': 'Use valkey-cli for the Lua debugger.',
  '--mptcp': 'Node cannot connect with Multipath TCP. Leave it out: the server accepts plain TCP too.',
  '--rdma': 'Connect with TCP or a Unix socket.',
};

export const isUnsupportedOption = (word: string): boolean => word in REMEDIES;

export function unknownOptionMessage(word: string): string {
  const remedy = REMEDIES[word];
  if (remedy !== undefined) return `kvasir cli does not support ${word}. ${remedy}`;
  return `Unknown option '${word}'. See kvasir cli --help.`;
}
