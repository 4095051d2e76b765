/** Publishes the events of a Sentinel that watches a failover without leading it. Each node tells only its own subscribers. */

import { monotonicMs } from '../base/clock.js';
import type { Config } from '../config/config.js';
import type { Metadata } from '../controller/metadata/state.js';
import { instanceAddress, PLAIN } from './addresses.js';
import type { Member } from './member.js';
import { dataShard, majorityOf } from './roster.js';
import { findInstance, type Instance, isUsableReplica, watch } from './watch.js';

/** How long after an answer without a usable replica the replicas are announced again, in ms. */
const REMINDERS = [1000, 3000, 7000, 15_000];

export class Announcer {
  /** As of the last update. */
  instances: readonly Instance[] = [];
  /** What subscribers have been told. Null until the first primary. */
  #told: { primary: Instance; others: readonly Instance[]; term: number } | null = null;
  /** When the next reminders are due. */
  #reminders: number[] = [];

  constructor(
    private readonly config: Config,
    private readonly publish: (channel: string, message: string) => void,
  ) {}

  update(member: Member): void {
    const { state } = member.node.store;
    const shard = dataShard(state);
    if (shard === undefined || member.node.session.isCopy) return;
    this.instances = watch(member, this.instances);
    const [primary, ...others] = this.instances as [Instance, ...Instance[]];
    const isServed = member.announcedPrimary !== null;
    if (isServed) this.#told ??= { primary, others, term: shard.term };
    const told = this.#told;
    if (told === null) return;

    const isSame = this.#addressOf(primary) === this.#addressOf(told.primary);
    const former = isSame ? primary : this.#afterSwitch(told.primary);
    this.#announcePrimary(told.primary, former, state);
    told.primary = former;
    if (!isServed) return;

    if (shard.term !== told.term) this.publish('+new-epoch', `${shard.term}`);
    if (!isSame)
      this.publish('+switch-master', `${this.#name} ${this.#addressOf(former)} ${this.#addressOf(primary)}`);
    this.#told = { primary, others, term: shard.term };
    // After a switch, Sentinel announces every replica anew.
    const known = told.others.filter(({ kind }) => isSame || kind === 'sentinel');
    for (const other of others) this.#announce(findInstance(known, other.kind, other.node.id), other);
    this.#remind(others);
  }

  /**
   * A client was told that no replica is usable. node-redis subscribes only after it has asked, and asks again only after an event.
   * If it missed the `-sdown` in between, its reads from replicas would fail for good.
   */
  listedNoReplica(): void {
    const now = monotonicMs();
    const due = REMINDERS.map((delay) => now + delay);
    // Clients that keep asking must not put off the next reminder.
    this.#reminders = [Math.min(due[0]!, this.#reminders[0] ?? Infinity), ...due.slice(1)];
  }

  #remind(others: readonly Instance[]): void {
    const now = monotonicMs();
    if (now < (this.#reminders[0] ?? Infinity)) return;
    this.#reminders = this.#reminders.filter((time) => time > now);
    for (const replica of others.filter(isUsableReplica)) this.publish('+slave', this.#describe(replica));
  }

  get #name(): string {
    return this.config.str('failover-group');
  }

  /** One update may bring both the failure of a primary and its successor. */
  #afterSwitch(former: Instance): Instance {
    const demoted = findInstance(this.instances, 'slave', former.node.id);
    if (demoted === undefined || demoted.node.health === 'up') return former;
    return { ...former, node: { ...former.node, health: demoted.node.health }, downSince: demoted.downSince };
  }

  /** The log records a failure only with a majority, which is what `odown` means. */
  #announcePrimary(before: Instance, now: Instance, state: Metadata): void {
    this.#announce(before, now);
    const isUp = now.node.health === 'up';
    if (isUp === (before.node.health === 'up')) return;
    if (isUp) this.publish('-odown', this.#describe(now));
    else this.publish('+odown', `${this.#describe(now)} #quorum ${majorityOf(state)}/${majorityOf(state)}`);
  }

  #announce(before: Instance | undefined, now: Instance): void {
    const isKnown = before !== undefined && this.#addressOf(before) === this.#addressOf(now);
    if (!isKnown) this.publish(`+${now.kind}`, this.#describe(now));
    else if (now.kind !== 'sentinel' && before.node.process !== now.node.process)
      this.publish('+reboot', this.#describe(now));
    const [wasDown, isDown] = [isKnown && before.downSince !== null, now.downSince !== null];
    if (wasDown !== isDown) this.publish(isDown ? '+sdown' : '-sdown', this.#describe(now));
  }

  #describe(instance: Instance): string {
    const own = `${instance.kind} ${this.#locate(instance).name} ${this.#addressOf(instance)}`;
    return instance.kind === 'master'
      ? own
      : `${own} @ ${this.#name} ${this.#addressOf(this.#told!.primary)}`;
  }

  #addressOf(instance: Instance): string {
    const { host, port } = this.#locate(instance);
    return `${host} ${port}`;
  }

  /** A message has one port for all subscribers. As with Sentinel, it is the one on which the nodes replicate. */
  #locate(instance: Instance): ReturnType<typeof instanceAddress> {
    return instanceAddress(this.config, instance, { ...PLAIN, tls: this.config.bool('tls-replication') });
  }
}
