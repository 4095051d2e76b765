/** Queries with INFO and CONFIG GET. */
import { type Fields, parseInfo } from '../base/info-text.js';
import { SLOTS } from '../base/slots.js';
import type { Requester } from './connection.js';
import { NodeError } from './errors.js';

/** @throws NodeError */
export async function readInfo(connection: Requester, ...sections: string[]): Promise<Fields> {
  return parseInfo(String(await connection.ask(['INFO', ...sections])));
}

/** @throws NodeError */
export async function isClusterNode(connection: Requester): Promise<boolean> {
  return (await readInfo(connection, 'cluster')).cluster_enabled === '1';
}

/**
 * Refuses a Sentinel or a server that is loading. Both can report no keys, and would be mistaken for empty.
 * @throws NodeError
 */
export function requireDataServer(name: string, info: Fields): void {
  if ((info.server_mode ?? info.redis_mode) === 'sentinel')
    throw new NodeError(
      name,
      'this is a Sentinel. Name the server that SENTINEL GET-MASTER-ADDR-BY-NAME returns.',
    );
  if (info.loading === '1') throw new NodeError(name, 'it is still loading its data. Try again afterwards.');
}

/** Whether a cluster node reports `cluster_state:ok`. @throws NodeError */
export async function servesClients(connection: Requester): Promise<boolean> {
  return parseInfo(String(await connection.ask(['CLUSTER', 'INFO']))).cluster_state === 'ok';
}

/** Whether a cluster node reports `cluster_state:fail`. False if it forbids CLUSTER INFO. */
export async function reportsFailure(connection: Requester): Promise<boolean> {
  return parseInfo(String(await connection.request(['CLUSTER', 'INFO']))).cluster_state === 'fail';
}

/** @param info the reply to CLUSTER INFO */
export const isDownWithAllSlots = (info: Fields): boolean =>
  info.cluster_state === 'fail' && Number(info.cluster_slots_assigned) === SLOTS;

/**
 * Refuses a primary that is down although every slot has an owner. It may have restarted and be waiting for a replica
 * to take over: then it lacks keys, and what it accepts without a key is undone. A cluster that has given up slots is down for good.
 * @param info the reply to CLUSTER INFO
 * @throws NodeError
 */
export function requireServing(name: string, info: Fields): void {
  if (isDownWithAllSlots(info))
    throw new NodeError(
      name,
      'it reports cluster_state:fail, so it may lack some keys or be replaced. Try again when it serves.',
    );
}

/** The parameters that INFO reports too. */
const IN_INFO: Readonly<Record<string, (info: Fields) => string | undefined>> = {
  appendonly: ({ aof_enabled }) => aof_enabled && (aof_enabled === '1' ? 'yes' : 'no'),
  'availability-zone': (info) => info.availability_zone,
};

/** Undefined if the node lacks the parameter, or refuses every way to read it. */
export async function readSetting(connection: Requester, name: string): Promise<string | undefined> {
  const reply = await connection.request(['CONFIG', 'GET', name]);
  if (Array.isArray(reply)) return reply.length === 2 ? String(reply[1]) : undefined;
  return IN_INFO[name]?.(parseInfo(String(await connection.request(['INFO']))));
}
