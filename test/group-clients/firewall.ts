/** Drops packets with nftables. */
import { execFileSync } from 'node:child_process';
import { networkInterfaces } from 'node:os';
import { onTestFinished } from 'vitest';

const TABLE = `table ip kvasir_test_${process.pid}`;

function nft(input: string): void {
  execFileSync('nft', [input]);
}

/** Drops the packets that fit one of `matches`, until the result is called. */
export function drop(...matches: string[]): () => void {
  if (Object.keys(networkInterfaces()).join() !== 'lo')
    throw new Error('This test needs a network namespace of its own. Start it through .ci/run.');
  const rules = matches.map((match) => `${match} drop;`).join(' ');
  nft(`add ${TABLE} { chain input { type filter hook input priority 0; ${rules} }; }`);
  const heal = () => nft(`add ${TABLE}; delete ${TABLE}`);
  onTestFinished(heal);
  return heal;
}
