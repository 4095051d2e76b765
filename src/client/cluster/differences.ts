/** Names the users, function libraries and settings that differ between nodes. It never shows a rule, a hash or code. */
import { createHash } from 'node:crypto';
import type { Requester, Value } from '../connection.js';
import { NodeError } from '../errors.js';

export interface ComparedNode {
  readonly name: string;
  readonly connection: Requester;
  readonly isWitness?: boolean;
}

/** Each definition by its subject, such as `user app`. */
export type Definitions = ReadonlyMap<string, string>;

/** Rules that change no permission, and that only some versions list. */
const NEUTRAL_RULES = / (alldbs|(skip-)?sanitize-payload)(?= |$)|(?<=\()alldbs /g;

/** Null if all nodes have the same value. */
export function describeDifference(
  subject: string,
  values: readonly (readonly [node: string, value: string])[],
): string | null {
  const groups = new Map<string, string[]>();
  for (const [node, value] of values) groups.set(value, [...(groups.get(value) ?? []), node]);
  if (groups.size < 2) return null;
  const parts = [...groups].map(([value, nodes]) => `${value || '""'} on ${nodes.join(' ')}`);
  return `${subject} differs: ${parts.join('; ')}`;
}

/** Compares users, roles and libraries. A node that cannot be read is named too. */
export async function compareDefinitions(nodes: readonly ComparedNode[]): Promise<string[]> {
  const withData = nodes.filter(({ isWitness }) => !isWitness);
  return [...(await compareUsers(nodes)), ...(await compare('Functions', withData, readLibraries))];
}

export const compareUsers = (nodes: readonly ComparedNode[]): Promise<string[]> =>
  compare('Users', nodes, readUsers);

export async function readUsers(connection: Requester): Promise<Definitions> {
  const lines = (await connection.ask(['ACL', 'LIST'])) as string[];
  return new Map(
    lines.map((line) => {
      const [kind, name, ...rest] = line.split(' ');
      const rules = ` ${rest.join(' ')}`.replace(NEUTRAL_RULES, '').split(' ');
      // The order of command rules matters, unlike that of passwords.
      const passwords = rules.filter((rule) => rule.startsWith('#')).sort();
      return [`${kind} ${name}`, [...passwords, ...rules.filter((rule) => !rule.startsWith('#'))].join(' ')];
    }),
  );
}

export async function readLibraries(connection: Requester): Promise<Definitions> {
  const libraries = (await connection.ask(['FUNCTION', 'LIST', 'WITHCODE'])) as Value[][];
  return new Map(
    libraries.map((words) => {
      const field = (name: string) => `${words.find((_, i) => i % 2 === 1 && words[i - 1] === name)}`;
      return [
        `library ${field('library_name')}`,
        createHash('sha256').update(field('library_code')).digest('hex'),
      ];
    }),
  );
}

async function compare(
  title: string,
  nodes: readonly ComparedNode[],
  read: (connection: Requester) => Promise<Definitions>,
): Promise<string[]> {
  if (nodes.length < 2) return [];
  const results = await Promise.allSettled(nodes.map(({ connection }) => read(connection)));
  const known: [node: string, Definitions][] = [];
  const failures = new Map<string, string[]>();
  for (const [i, result] of results.entries()) {
    const { name } = nodes[i]!;
    if (result.status === 'fulfilled') known.push([name, result.value]);
    else if (!(result.reason instanceof NodeError)) throw result.reason;
    else failures.set(result.reason.detail, [...(failures.get(result.reason.detail) ?? []), name]);
  }
  const subjects = new Set(known.flatMap(([, definitions]) => [...definitions.keys()]));
  const differences = [...subjects].sort().flatMap((subject) => {
    const variants = [...new Set(known.flatMap(([, definitions]) => definitions.get(subject) ?? []))];
    const label = (definition: string | undefined): string => {
      if (definition === undefined) return 'missing';
      return variants.length === 1 ? 'present' : `variant ${variants.indexOf(definition) + 1}`;
    };
    return (
      describeDifference(
        subject,
        known.map(([node, definitions]) => [node, label(definitions.get(subject))]),
      ) ?? []
    );
  });
  return [
    ...differences,
    ...[...failures].map(([reason, names]) => `${title} not compared on ${names.join(' ')}: ${reason}`),
  ];
}
