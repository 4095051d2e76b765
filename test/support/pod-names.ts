/** Gives nodes names that stay while their loopback addresses change, as those of pods do. */
import { renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { GroupNode } from './group.js';
import { temporaryDirectory } from './tool-process.js';

export class PodNames {
  readonly #file = join(temporaryDirectory(), 'hosts.json');
  readonly #hosts: Record<string, string> = {};
  #addresses = 0;

  nameOf({ port }: GroupNode): string {
    return `node-${port}.test`;
  }

  /** For `failover-peers`. */
  peerOf(node: GroupNode): string {
    return `${this.nameOf(node)}:${node.port}@${node.busPort}`;
  }

  /** A new address for the node's next start. Unless `isPublished`, its name keeps the former one. */
  giveAddress(node: GroupNode, isPublished = true): void {
    node.host = `127.0.3.${++this.#addresses}`;
    node.env = {
      NODE_OPTIONS: `--require "${join(import.meta.dirname, 'pod-dns.cjs')}"`,
      TEST_HOSTS: this.#file,
      POD_IP: node.host,
    };
    if (isPublished) this.publish(node);
  }

  publish(node: GroupNode): void {
    this.#hosts[this.nameOf(node)] = node.host;
    writeFileSync(`${this.#file}.new`, JSON.stringify(this.#hosts));
    renameSync(`${this.#file}.new`, this.#file);
  }

  bindOptions({ host }: GroupNode): string[] {
    return ['--bind', host, '--bind-source-addr', host];
  }
}
