/** What the peers of a group answer. A node is named by one letter, which is also its host. */
import type { Answer } from '../../../src/group/formation.js';
import type { Holdings, Standing } from '../../../src/group/standing.js';
import { founder } from '../controller/topology.js';

export const EMPTY: Holdings = {
  hasData: false,
  position: null,
  includes: [],
  follows: null,
  isLinked: false,
  isServing: false,
  isGivenUp: false,
  digest: '',
};

/** The data of the history `id`, up to `offset`. */
export function data(id: string, offset: number, fields: Partial<Holdings> = {}): Holdings {
  return { ...EMPTY, hasData: true, position: { id, offset }, includes: [{ id, offset }], ...fields };
}

export const follows = (host: string) => ({ follows: { host, port: 6379 } });

export function answer(id: string, holdings = EMPTY, fields: Partial<Standing> = {}): Answer {
  const ids = { cluster: '', claims: '', backs: '', joins: '' };
  return {
    peer: { host: id, port: 6379, busPort: 16379 },
    standing: {
      group: 'main',
      node: founder(id),
      isWitness: false,
      holdings,
      ...ids,
      image: null,
      ...fields,
    },
  };
}
