/** Failure domains: the sets of nodes that one fault can take away. The controller and the tools share this model. */
import type { NodeRecord } from './state.js';

/** Where a node runs. */
export interface Site {
  /** `availability-zone`; nodes without one count as one zone. */
  readonly zone: string;
  /** `machine-name`, or else the node's address. It need only be unique within its zone. */
  readonly machine: string;
}

export const LEVELS = ['zone', 'machine'] as const;
export type Level = (typeof LEVELS)[number];

export function siteOf({ description }: NodeRecord): Site {
  return { zone: description.announced.availabilityZone, machine: description.machine || description.ip };
}

export function domainOf({ zone, machine }: Site, level: Level): string {
  return level === 'zone' ? zone : `${zone}\n${machine}`;
}

export function shareDomain(a: Site, b: Site, level: Level): boolean {
  return a.zone === b.zone && (level === 'zone' || a.machine === b.machine);
}

function sizesOf(sites: readonly Site[], level: Level): Map<string, number> {
  const sizes = new Map<string, number>();
  for (const site of sites) {
    const domain = domainOf(site, level);
    sizes.set(domain, (sizes.get(domain) ?? 0) + 1);
  }
  return sizes;
}

export function spansDomains(sites: readonly Site[], level: Level): boolean {
  return sites.some((site) => !shareDomain(site, sites[0]!, level));
}

/** The number of voters for nodes at these sites. It is three if any five would have a majority in one domain, and three need not. */
export function voterCount(sites: readonly Site[]): number {
  const isCrowded = (level: Level) => {
    const sizes = [...sizesOf(sites, level).values()];
    return sizes.length >= 3 && sizes.reduce((sum, size) => sum + Math.min(2, size), 0) < 5;
  };
  return sites.length < 3 ? 1 : sites.length < 5 || LEVELS.some(isCrowded) ? 3 : 5;
}

/** A domain whose loss would stop the controller or a shard. */
export interface Exposure {
  readonly level: Level;
  readonly name: string;
  /** Another placement on the same domains would survive the loss of any one. */
  readonly isAvoidable: boolean;
}

/** The domains without which the voters have no majority. A level at which all nodes share one domain is left out. */
export function voterExposures(voters: readonly Site[], all: readonly Site[]): Exposure[] {
  return LEVELS.flatMap((level) => {
    const sizes = sizesOf(voters, level);
    const site = voters.find((one) => 2 * sizes.get(domainOf(one, level))! >= voters.length);
    const domains = sizesOf(all, level).size;
    return site === undefined || domains < 2 ? [] : [{ level, name: site[level], isAvoidable: domains >= 3 }];
  });
}

/** The domains that have all of a shard's several copies, although other domains have nodes. */
export function copyExposures(copies: readonly Site[], all: readonly Site[]): Exposure[] {
  return LEVELS.filter(
    (level) => copies.length > 1 && !spansDomains(copies, level) && spansDomains(all, level),
  ).map((level) => ({ level, name: copies[0]![level], isAvoidable: true }));
}

export function describeDomain({ level, name }: Exposure): string {
  return name === '' ? 'the nodes without an availability-zone' : `${level} ${name}`;
}
