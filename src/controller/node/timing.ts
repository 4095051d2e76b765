/** The intervals that derive from cluster-node-timeout and the cluster's size, in ms. */
import type { Metadata } from '../metadata/state.js';

/** How often work that waits for another node is repeated. */
export const RETRY = 200;
/** The interval of the host's regular calls while there is work. */
export const TICK = 100;

/** The shortest interval of settle() while writers wait for a change of role, in ms. It grows with the time since that change. */
export const URGENT = 2;
export const URGENT_GROWTH = 1 / 8;
/** The longest interval while writes or the leader's answer are awaited, and that of the housekeeping. */
export const WATCHFUL = 1000;

const clamp = (value: number, least: number, most: number): number =>
  Math.min(most, Math.max(least, Math.floor(value)));

/** Between a node's heartbeats to the leader. */
export function heartbeatInterval(nodeTimeout: number): number {
  return clamp(nodeTimeout / 5, TICK, 3000);
}

/** An election takes at most twice this, so it ends before the node timeout does. */
export function electionTimeout(nodeTimeout: number): number {
  return clamp(nodeTimeout / 3, 400, 2000);
}

/** How long a question may go unanswered before its connection is given up. */
export function answerTimeout(nodeTimeout: number): number {
  return clamp(nodeTimeout / 2, 1000, 10_000);
}

/** The silence after which a node counts as failed. It is never less than a few heartbeats. */
export function failureTimeout(nodeTimeout: number): number {
  return Math.max(nodeTimeout, 5 * TICK);
}

/** How long a command waits for the controller. */
export function commandTimeout(nodeTimeout: number): number {
  return clamp(nodeTimeout, 5000, 15_000);
}

/** In a large cluster, work that would involve every node at once is spread out. */
export function isLarge({ nodes }: Metadata): boolean {
  return nodes.size > 64;
}

/** The least time between the leader's decisions, each of which visits every node. */
export function decisionInterval(state: Metadata): number {
  return isLarge(state) ? Math.floor(state.nodes.size / 40) : 0;
}

/** Between a node's attempts to find the leader. A new leader contacts each node, so in a large cluster they need not hurry. */
export function searchInterval(state: Metadata, attempts: number): number {
  const backoff = Math.min(TICK * (1 + Math.floor(attempts / 10)), 1000);
  return Math.max(backoff, Math.min(state.nodes.size, 2000));
}

export const LONGEST_PULSE = 3_600_000;

/** Between a primary's pulses to its members. It is the unit of the times below, and grows with a timeout above the default. */
export function pulseInterval(nodeTimeout: number): number {
  return clamp(nodeTimeout / 60, 250, LONGEST_PULSE);
}

/** In pulses: the silence after which a node's host is probed, and how long it has to accept a connection. */
export const SILENT_PULSES = 2;
export const PROBE_PULSES = 6;
/** In pulses. A lease ends before its primary can be found lost. */
export const LEASE_PULSES = SILENT_PULSES + PROBE_PULSES - 1;
