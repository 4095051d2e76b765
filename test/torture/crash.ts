/** Kills a primary that has an AOF, with commands in flight and usually during a snapshot. */
import { keyless, send } from './operation.js';
import type { Round } from './round.js';
import type { Server } from './server.js';
import { paceSnapshots } from './snapshots.js';

/** A database that the randomly generated commands do not use. */
const PROGRESS_DB = '7';

/** The restarted server must hold a prefix of the transactions that includes all acknowledged ones. */
export async function crashAndRecover(round: Round, subject: Server): Promise<void> {
  const { random } = round;
  await round.write(8);
  await paceSnapshots(round, subject);
  await subject.configure({ 'aof-use-rdb-preamble': random.pick(['yes', 'no']) });
  await subject.call(random.pick(['BGREWRITEAOF', 'BGREWRITEAOF', 'BGSAVE']));
  await round.write(random.int(1, 6));

  // Skip calls that the reference server (shadow.ts) can repeat only given their reply (`mirror`), because
  // the kill may lose the reply.
  const operations = round
    .draw(600, { withoutFlushAll: true })
    .filter(({ calls }) => !calls.some((call) => call.mirror));
  const count = [keyless('SELECT', PROGRESS_DB), keyless('INCR', 'progress')];
  const replies = operations.map((operation) =>
    send(subject.data, { ...operation, calls: [...operation.calls, ...count] }),
  );
  const settled = Promise.allSettled(replies);
  await replies[random.int(0, 100)];
  await subject.kill();
  const acknowledged = (await settled).filter(({ status }) => status === 'fulfilled').length;

  await subject.start();
  await subject.call('SELECT', PROGRESS_DB);
  const recovered = Number(await subject.call('GETDEL', 'progress'));
  if (recovered < acknowledged)
    throw new Error(`${acknowledged} transactions were acknowledged, ${recovered} recovered`);
  const shadow = round.shadow.server.data;
  await Promise.all(
    operations.slice(0, recovered).map((operation) => send(shadow, { ...operation, transaction: true })),
  );
}
