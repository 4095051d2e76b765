/** A node's files. group.conf has what must outlast a damaged controller's file, which lies beside it. */

import type { Log } from '../base/log.js';
import type { Config } from '../config/config.js';
import { groupFileName } from '../config/group.js';
import { decodeSaved } from '../controller/file-format.js';
import type { Saved } from '../controller/node/storage/saved.js';
import type { NativeServer } from '../native/addon.js';
import { ControllerFile } from '../node/controller-file.js';
import { type Durability, durabilityVariable, parseDurability } from '../node/durability.js';
import { NodesFile, NodesFileError } from '../node/nodes-file.js';
import type { Identity } from './world.js';

export interface Found {
  readonly saved: Saved | null;
  readonly identity: Identity | null;
  readonly durability: Durability | null;
  /** The group's name. Null without a file, and in a file that release 0.3 wrote. */
  readonly name: string | null;
}

export class GroupFiles {
  readonly controller: ControllerFile;
  /** Null on a server that keeps no files. */
  #file: NodesFile | null = null;

  constructor(
    private readonly config: Config,
    private readonly native: NativeServer,
    private readonly log: Log,
    wake: () => void,
  ) {
    this.controller = new ControllerFile(
      () => this.path,
      (text) => log.warning(text),
      wake,
    );
    if (config.directory.scratch === null) this.keep();
  }

  get path(): string | null {
    return this.#file?.path ?? null;
  }

  /** Makes a server that keeps no files write these from now on. */
  keep(): void {
    const { config, log, native } = this;
    this.#file ??= new NodesFile(config.directory.path, groupFileName(config), {
      lock: (path) => native.cluster.lockFile(path),
      warn: (text) => log.warning(text),
    });
  }

  /** @throws NodesFileError */
  open(): Found {
    if (this.#file === null) return { saved: null, identity: null, durability: null, name: null };
    const text = this.#file.open() ?? '';
    const [, node, cluster, durability] =
      /^node ([0-9a-f]{40}) log ([0-9a-f]{40})(?: durability (\S+))?\r?\n/.exec(text) ?? [];
    if (node === undefined && text !== '')
      throw new NodesFileError(`${this.#file.path} is damaged, or is not the file of a group. Remove it.`);
    const identity = node === undefined ? null : { node, cluster: cluster! };
    const bytes = this.controller.read();
    const decoded = bytes === null ? null : decodeSaved(bytes);
    const isUsable =
      decoded !== null &&
      !decoded.isDamaged &&
      (node ?? decoded.saved.local.node) === decoded.saved.local.node;
    if (!isUsable && (bytes !== null || identity !== null))
      this.log.warning(
        "The controller's file is missing or damaged. Fetching the state from the other nodes.",
      );
    return {
      saved: isUsable ? decoded.saved : null,
      identity,
      durability: parseDurability(durability ?? ''),
      name: /^group (\S+)\s*$/m.exec(text)?.[1] ?? null,
    };
  }

  /** Returns false on failure. A newcomer has no identity. */
  save(identity: Identity | null, durability: Durability | null): boolean {
    const text =
      identity === null
        ? ''
        : `node ${identity.node} log ${identity.cluster}${durabilityVariable(durability)}\ngroup ${this.config.str('failover-group')}\n`;
    return (this.#file?.save(text, true) ?? null) === null;
  }

  /** Returns false if the files stay where they are. @throws NodesFileError */
  moveTo(directory: string): boolean {
    return this.#file?.moveTo(directory) ?? false;
  }
}
