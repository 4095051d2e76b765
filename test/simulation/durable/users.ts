/** Shared users in the simulator: a server's side of them, and a client that changes them and checks the outcome. */
import { decodeSaved } from '../../../src/controller/file-format.js';
import type { UserLines } from '../../../src/controller/metadata/state.js';
import type { UsersHost } from '../../../src/controller/node/users/users-host.js';
import type { Host } from './host.js';
import type { Simulation } from './simulation.js';

export class SimUsers implements UsersHost {
  isShared = false;
  /** How often a server would have closed its revoked clients. */
  timesLate = 0;
  #lines: UserLines | null = null;

  constructor(private readonly host: () => Host) {}

  lines(): UserLines {
    return this.#lines ?? this.host().configuredUsers;
  }

  attach(controller: unknown): void {
    if (controller === null) this.follow(null);
  }

  follow(lines: UserLines | null): void {
    if (lines !== null) this.keep(lines);
    else if (this.isShared) this.host().configuredUsers = this.lines();
    this.isShared = lines !== null;
  }

  caughtUp(isLate: boolean): void {
    if (isLate) this.timesLate++;
  }

  keep(lines: UserLines): void {
    this.#lines = lines;
  }
}

export class UserLedger {
  readonly #present = new Set<string>();
  readonly #deleted = new Set<string>();
  #count = 0;

  constructor(private readonly simulation: Simulation) {}

  /** Sets shared-users on every node, and waits for the effect. */
  share(sharesUsers: boolean): void {
    const { simulation } = this;
    for (const host of simulation.hosts) host.configure({ sharesUsers });
    simulation.until('the change of shared-users', () =>
      simulation.hosts.every(({ server }) => server.users.isShared === sharesUsers),
    );
  }

  /** Adds a user, and deletes the oldest of more than three. `refusal` is undefined until the reply. */
  change(host: Host): { refusal?: string | null } {
    const { server } = host;
    const outcome: { refusal?: string | null } = {};
    const added = `user u${++this.#count} on`;
    const [deleted = ''] = this.#present.size > 3 ? this.#present : [];
    this.#present.delete(deleted);
    const plan = () => [...server.users.lines().filter((line) => line !== deleted), added];
    const done = (refusal: string | null) => {
      outcome.refusal = refusal;
      if (refusal !== null) return;
      this.#present.add(added);
      this.#deleted.add(deleted);
    };
    server.deliver(() => host.node.users.edit({ plan, done }));
    return outcome;
  }

  /** All nodes have the same users, in memory and in their synced files, with every acknowledged change exactly once. */
  verify(): void {
    const { simulation } = this;
    simulation.until(
      'all nodes to save the users',
      () =>
        simulation.unsettled === null &&
        simulation.hosts.every(({ node }) => !node.users.isBusy && node.users.lagging.length === 0),
    );
    const { lines } = simulation.state!.users!;
    for (const { name, server, directory } of simulation.hosts) {
      const synced = Buffer.concat(directory.controller!.slice(0, directory.controllerSynced));
      for (const own of [server.users.lines(), decodeSaved(synced)!.saved.image.users?.lines])
        if (own?.join() !== lines.join()) throw new Error(`${name} has other users`);
    }
    if (new Set(lines).size !== lines.length) throw new Error('a change of users was applied twice');
    for (const line of this.#present) if (!lines.includes(line)) throw new Error(`${line} is lost`);
    for (const line of lines) if (this.#deleted.has(line)) throw new Error(`${line} has returned`);
  }
}
