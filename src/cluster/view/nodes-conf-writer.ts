/**
 * Builds the bytes of nodes.conf. Every vote saves the file, which has 370 KB with 2,000 nodes, so the lines
 * of unchanged nodes are copied from the previous version. A line's inputs are compared on every write, so
 * code that changes a node need not notify this class.
 */

import { Flag } from '../../bus/wire/wire.js';
import type { ClusterView } from './cluster-view.js';
import type { ClusterNode } from './node.js';
import { savedLine } from './nodes-conf.js';

export class NodesConfWriter {
  /** By the index of the node. */
  readonly #lines: (WrittenLine | undefined)[] = [];
  #version = 0;
  #wallOffset = 0;
  #previous = Buffer.alloc(0);
  #bytes = Buffer.alloc(0);
  #length = 0;
  /** The adjacent lines of #previous that are still to be appended. */
  #runStart = 0;
  #runEnd = 0;

  constructor(private readonly view: ClusterView) {}

  /** Leaves out nodes that are in a handshake. The result is valid until the next call. */
  write(varsLine: string): Buffer {
    const { view } = this;
    const wallOffset = view.wallOffset();
    if (wallOffset !== this.#wallOffset) this.#lines.length = 0;
    this.#wallOffset = wallOffset;
    [this.#previous, this.#bytes] = [this.#bytes, this.#previous];
    this.#length = this.#runStart = this.#runEnd = 0;
    this.#version++;
    for (const node of view.table.nodes) if (!node.is(Flag.handshake)) this.#appendNode(node);
    this.#appendLine(varsLine);
    return this.#bytes.subarray(0, this.#length);
  }

  #appendNode(node: ClusterNode): void {
    const version = this.#version;
    const line = this.#lines[node.index];
    const connected = this.view.isConnected(node);
    // Our own line also depends on open and doubtful slots.
    if (node === this.view.myself || line?.version !== version - 1 || !isCurrent(line, node, connected)) {
      const length = this.#appendLine(savedLine(this.view, node));
      this.#lines[node.index] = writtenLine(node, connected, version, this.#length - length, length);
      return;
    }
    if (line.at !== this.#runEnd) {
      this.#appendRun();
      this.#runStart = line.at;
    }
    this.#runEnd = line.at + line.length;
    line.at = this.#length + line.at - this.#runStart;
    line.version = version;
  }

  /** Returns the length with the line break. */
  #appendLine(text: string): number {
    this.#appendRun();
    this.#reserve(text.length + 1);
    this.#length += this.#bytes.write(`${text}\n`, this.#length, 'latin1');
    return text.length + 1;
  }

  #appendRun(): void {
    this.#reserve(this.#runEnd - this.#runStart);
    this.#length += this.#previous.copy(this.#bytes, this.#length, this.#runStart, this.#runEnd);
    this.#runStart = this.#runEnd;
  }

  #reserve(more: number): void {
    if (this.#length + more <= this.#bytes.length) return;
    const longer = Buffer.alloc(2 * (this.#length + more));
    this.#bytes.copy(longer, 0, 0, this.#length);
    this.#bytes = longer;
  }
}

type WrittenLine = ReturnType<typeof writtenLine>;

/**
 * Records a written line: the last file version that contained it, its offset there, and every node field
 * that savedLine() reads. Loaders only test the ping and pong times for 0, so a later time does not count as
 * a change.
 */
function writtenLine(node: ClusterNode, connected: boolean, version: number, at: number, length: number) {
  return {
    version,
    at,
    length,
    id: node.id,
    ip: node.ip,
    tcpPort: node.tcpPort,
    tlsPort: node.tlsPort,
    busPort: node.busPort || node.formerBusPort,
    announced: node.announced,
    shardId: node.shardId,
    flags: node.flags,
    primaryId: node.primary?.id,
    pinged: node.pingSent !== 0,
    ponged: node.pongReceived !== 0,
    epoch: node.epoch,
    connected,
    ranges: node.slots.cachedRanges(),
  };
}

function isCurrent(line: WrittenLine, node: ClusterNode, connected: boolean): boolean {
  return (
    line.id === node.id &&
    line.ip === node.ip &&
    line.tcpPort === node.tcpPort &&
    line.tlsPort === node.tlsPort &&
    line.busPort === (node.busPort || node.formerBusPort) &&
    line.announced === node.announced &&
    line.shardId === node.shardId &&
    line.flags === node.flags &&
    line.primaryId === node.primary?.id &&
    line.pinged === (node.pingSent !== 0) &&
    line.ponged === (node.pongReceived !== 0) &&
    line.epoch === node.epoch &&
    line.connected === connected &&
    line.ranges === node.slots.cachedRanges()
  );
}
