/** Words a node's notices and waits. A cluster and a group each supply their own terms. */
import type { Notice, Wait } from './node/notices.js';

export interface Terms {
  readonly deployment: 'cluster' | 'group';
  /** What has one primary. */
  readonly unit: 'shard' | 'group';
  readonly nameOf: (shard: string) => string;
  readonly failover: string;
  readonly reset: string;
  /** The command that gives a node's data up. */
  readonly discard: string;
  /** The files with the node's identity. */
  readonly files: string;
  /** The file that marks a directory as a copy. */
  readonly copyMark: string;
  /** The setting that keeps a replica from being promoted. */
  readonly noFailover: string;
}

export interface WaitText {
  readonly reason: string;
  /** The safest way to end the wait comes first. */
  readonly advice: string;
}

export function describeWait(wait: Wait, terms: Terms): WaitText {
  const { deployment, discard, failover, reset } = terms;
  const lastResort = (target: string) =>
    `Only if that is impossible, send ${failover} TAKEOVER to ${target}, which may lose acknowledged writes`;
  const start = (nodes: readonly string[]) => `Start ${nodes.join(' and ')}, and let the load finish`;
  switch (wait.type) {
    case 'removed':
      return {
        reason: `this node was removed from the ${deployment}; ${reset} makes it a new one, and \`kvasir import\` reads its files`,
        advice: `Copy any keys that you need, then send it ${reset}`,
      };
    case 'conflict':
      return {
        reason: `this primary was elected on the other side of a ${failover} TAKEOVER; send it ${failover} TAKEOVER to keep its data, or ${discard} to discard them`,
        advice: 'Send SAVE to both primaries, and copy the files, before you choose',
      };
    case 'merge':
      return {
        reason: 'joining another cluster',
        advice: 'Keep the node that was met running, with a majority of its voters',
      };
    case 'disk':
      return {
        reason: 'this node cannot write its files',
        advice: 'Free space or repair the disk, or move the files with CONFIG SET dir',
      };
    case 'slow-disks':
      return {
        reason: `failovers and changes of the in-sync set wait for the slow disks of ${wait.voters.join(' and ')}`,
        advice: 'Start the voters that are down, or repair those disks',
      };
    case 'majority':
      return {
        reason: 'waiting for a majority of voters',
        advice: `Start more than half of ${wait.voters.join(', ') || 'the other nodes'}, and check their bus ports, cluster-bus-password and free disk space. ${lastResort('the node with the highest durable_copy_term and durable_copy_offset')}`,
      };
    case 'previous-process':
      return {
        reason: "waiting until this node's previous process is known to have ended",
        advice: `The wait ends within cluster-node-timeout after the load, unless another process with this node's ID runs at ${wait.address}. If this directory is a copy of that one, remove ${terms.files} here. Otherwise stop that process`,
      };
    case 'databases':
      return {
        reason: wait.disagreement,
        advice:
          'Run this release on every node, and restart this one with the first-whole-database of the others',
      };
    case 'copy':
      return {
        reason: `this directory is a copy: another process with its ID has answered at ${wait.address}`,
        advice: `To use the data elsewhere, remove ${terms.files} here and restart. To move the node here, stop that process, remove ${terms.copyMark} here and restart`,
      };
    case 'confirmation':
      return {
        reason: `waiting for ${wait.absent.join(' and ')} to report after a ${failover} TAKEOVER`,
        advice: `${start(wait.absent)}. ${lastResort('this node')}`,
      };
    case 'election':
      return {
        reason: wait.isFormerPrimary
          ? 'waiting for an in-sync replica to take over'
          : 'waiting for the election of a primary',
        advice: 'The election ends by itself once the nodes have loaded their data',
      };
    case 'copies': {
      const { absent, best, isComplete } = wait;
      const otherwise = isComplete
        ? `Otherwise ${best} takes over after cluster-node-timeout, or at once if you send it ${failover} FORCE`
        : best === null
          ? 'No running node has the data'
          : lastResort(best);
      return {
        reason: `waiting for ${absent.join(' and ')}, which may have newer data`,
        advice: `${start(absent)}. ${otherwise}`,
      };
    }
    case 'consent':
      return {
        reason: `${wait.best} has the newest data, but ${terms.noFailover} keeps it from being promoted`,
        advice: `Send it ${failover} ${wait.isComplete ? 'FORCE' : 'TAKEOVER'}, and fail over again once another node is in sync`,
      };
    case 'replicas':
      return {
        reason: 'fewer replicas than min-replicas-to-write are in sync',
        advice: `${wait.absent.length > 0 ? start(wait.absent) : 'Add a replica'}. To write with fewer copies, lower the setting with CONFIG SET`,
      };
  }
}

export function describeNotice(notice: Notice, terms: Terms): [level: 'notice' | 'warning', text: string] {
  switch (notice.type) {
    case 'became-primary':
      return ['notice', `Leading ${terms.nameOf(notice.shard)} in term ${notice.term}.`];
    case 'became-replica':
      return [
        'notice',
        `Following ${notice.primary} in term ${notice.term} of ${terms.nameOf(notice.shard)}.`,
      ];
    case 'excluded':
      return ['warning', `Not serving: ${describeWait({ type: notice.reason }, terms).reason}.`];
    case 'writes-lost':
      return [
        'warning',
        `No copy with all acknowledged writes has survived. The ${terms.unit} continues from the data of this node.`,
      ];
    case 'twin':
      return [
        'warning',
        `Another process holds this node's ID, at ${notice.address}. Not serving. ` +
          `${describeWait({ type: 'copy', address: notice.address }, terms).advice}.`,
      ];
    case 'waiting': {
      const { reason, advice } = describeWait(notice.wait, terms);
      return ['warning', `Durable replication is held up: ${reason}. ${advice}.`];
    }
  }
}
