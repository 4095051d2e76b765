/** Replicas log in after a restart, whichever commands have stored a new password (src/node/stored-login.ts). */
import { lstatSync, readFileSync, renameSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { GroupNode, groupNodes, groupOptions, settled } from '../../support/group.js';

const SETTINGS = 'aclfile users.acl\nappendonly yes\n';
const NEW_REQUIREPASS = 'CONFIG SET requirepass new';
const NEW_PRIMARYAUTH = 'CONFIG SET primaryauth new';
const COPIER = 'requirepass old\nprimaryuser copier\nprimaryauth old';

function configure(node: GroupNode, settings: string): void {
  node.config = join(node.directory, 'kvasir.conf');
  writeFileSync(node.config, `${SETTINGS}${settings}\n`);
  writeFileSync(join(node.directory, 'users.acl'), 'user copier on >old ~* +@all\n');
}

async function run(node: GroupNode, lines: readonly string[]): Promise<void> {
  const client = await node.connect();
  const replies = await client.pipeline(lines.map((line) => line.split(' ')));
  client.close();
  expect(replies.filter((reply) => typeof reply !== 'string')).toEqual([]);
}

test.each([
  { options: '--requirepass old', commands: [NEW_REQUIREPASS], valid: 'old' },
  { options: '--requirepass old', commands: [NEW_REQUIREPASS, 'CONFIG REWRITE'], valid: 'new' },
  { options: '--requirepass old', commands: [NEW_REQUIREPASS, 'ACL SAVE'], valid: 'new' },
  { settings: 'requirepass old', commands: [NEW_REQUIREPASS, 'ACL SAVE'], valid: 'new' },
  { settings: 'requirepass old\nacl-autosave no', commands: [NEW_REQUIREPASS, 'ACL SAVE'], valid: 'new' },
  {
    settings: 'requirepass old\nprimaryauth old',
    commands: [NEW_PRIMARYAUTH, NEW_REQUIREPASS, 'ACL SAVE'],
    valid: 'new',
  },
  { settings: 'requirepass old', commands: ['ACL SETUSER default >new <old', NEW_PRIMARYAUTH], valid: 'new' },
  { commands: ['ACL SETUSER default >new', NEW_REQUIREPASS], valid: 'new' },
  {
    settings: COPIER,
    commands: [NEW_REQUIREPASS, NEW_PRIMARYAUTH, 'ACL SETUSER copier >new <old'],
    valid: 'old',
  },
])('a group comes back: %j', async ({ options, settings = '', commands, valid }) => {
  const nodes = await groupNodes(2);
  const startAll = async () => {
    await Promise.all(nodes.map((node) => node.start(groupOptions(nodes, ...(options?.split(' ') ?? [])))));
    await settled(nodes);
  };
  for (const node of nodes) {
    configure(node, settings);
    node.password = 'old';
  }
  await startAll();
  for (const node of nodes) {
    await run(node, commands);
    node.password = valid;
  }
  await Promise.all(nodes.map((node) => node.kill('SIGTERM')));
  await startAll();
  for (const node of nodes) expect(await node.send('AUTH', valid === 'old' ? 'new' : 'old')).not.toBe('OK');
});

test.each([
  ["a cluster's node", 'yes', COPIER.replace('primaryauth old', 'primaryauth "new"')],
  ['a standalone server', 'no', COPIER],
])('the configuration of %s gets no other change', async (_, isCluster, expected) => {
  const node = await GroupNode.create();
  configure(node, COPIER);
  node.password = 'old';
  await node.start(['--cluster-enabled', isCluster]);
  const settings = () => readFileSync(node.config!, 'latin1').trim();
  await run(node, ['CONFIG SET maxmemory 1gb', 'ACL SETUSER copier >new', NEW_PRIMARYAUTH]);
  expect(settings()).toBe(SETTINGS + COPIER);
  await run(node, ['ACL SETUSER copier <old']);
  expect(settings()).toBe(SETTINGS + expected);
});

const ROTATION = ['ACL SETUSER copier >new', NEW_PRIMARYAUTH, 'ACL SETUSER copier <old'];

async function clusterNode(settings: string) {
  const node = await GroupNode.create();
  configure(node, settings);
  node.password = 'old';
  writeFileSync(join(node.directory, 'login.conf'), COPIER);
  return {
    node,
    start: (...options: string[]) => node.start(['--cluster-enabled', 'yes', ...options]),
    text: () => readFileSync(node.config!, 'latin1'),
  };
}

test.each([
  { source: 'an included file', settings: (node: GroupNode) => `include ${node.directory}/login.conf` },
  {
    source: 'an argument',
    settings: () => 'requirepass old\nprimaryuser copier',
    options: ['--primaryauth', 'old'],
  },
  { source: 'an edit', settings: () => COPIER, edited: COPIER.replace('auth old', 'auth staged') },
])('the password of $source is not overridden', async ({ settings, options = [], edited }) => {
  const { node, start, text } = await clusterNode('');
  configure(node, settings(node));
  await start(...options);
  if (edited !== undefined) configure(node, edited);
  const before = text();
  await run(node, [...ROTATION, 'ACL SAVE']);
  await node.process!.logged(/or an edit sets primaryauth\. Change primaryauth before a restart/);
  expect(text()).toBe(before);
});

test("a link stays a link, the file's other lines stay as they are, and each rotation is stored", async () => {
  const { node, start, text } = await clusterNode(
    'requirepass old\n\n\n  masteruser copier\r\nMasterAuth old',
  );
  renameSync(node.config!, `${node.config}.target`);
  symlinkSync(`${node.config}.target`, node.config!);
  await start();
  const before = text();
  await run(node, ROTATION);
  await run(node, ['ACL SETUSER copier >third <new', 'CONFIG SET primaryauth third']);
  expect(lstatSync(node.config!).isSymbolicLink()).toBe(true);
  expect(text()).toBe(before.replace('MasterAuth old', 'primaryauth "third"'));
});

test("the login is stored although another user's change is not", async () => {
  const { node, start, text } = await clusterNode(COPIER);
  await start();
  await run(node, ['ACL SETUSER gone']);
  configure(node, COPIER);
  await run(node, ['ACL SETUSER gone on', ...ROTATION]);
  await node.process!.logged(/For user gone, the file has an edit/);
  expect(text()).toContain('primaryauth "new"');
});

test('a node without a configuration file names the parameter to change', async () => {
  const node = await GroupNode.create();
  writeFileSync(join(node.directory, 'users.acl'), '');
  node.password = 'old';
  await node.start(groupOptions([node], '--aclfile', 'users.acl', '--requirepass', 'old'));
  await run(node, [NEW_REQUIREPASS, 'ACL SAVE']);
  await node.process!.logged(/no such file\. Change requirepass before a restart/);
});
