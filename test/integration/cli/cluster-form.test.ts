/** `kvasir cluster form` and `hand-over`, in the cases that the tests of the Kubernetes manifests do not reach. */
import { describe, expect, onTestFinished, test } from 'vitest';
import { MessageType } from '../../../src/bus/wire/wire.js';
import { type Member, meet, memberOptions, nodesOf } from '../../support/cluster.js';
import { freePort, startKvasir } from '../../support/kvasir.js';
import { addressOf, createCluster, slotCount, startNode, tool } from '../../support/tool-cluster.js';
import { KVASIR, ToolProcess } from '../../support/tool-process.js';

const startNodes = (count: number, ...options: string[]) =>
  Promise.all(Array.from({ length: count }, () => startNode(...options)));

const form = (code: number, nodes: readonly Member[], ...options: (string | number)[]) =>
  tool(code, 'form', ...nodes.map(addressOf), ...options);

/** The ID of the node's primary, or '-'. */
const primaryOf = async (node: Member) => /myself\S* (\S+)/.exec(await nodesOf(node))![1];

describe('form', () => {
  test('finishes an interrupted creation, and makes a new shard of further nodes', async () => {
    const nodes = await startNodes(6);
    const [a, b, , , e, f] = nodes;
    const first = nodes.slice(0, 4);
    await a.client.send('CLUSTER', 'ADDSLOTSRANGE', 0, 8191);
    await meet(b, a);
    expect(await form(0, first, '--replicas', 1, '--dry-run')).toContain('slots 8192-16383');
    expect(await slotCount(b)).toBe(0);
    await form(0, first, '--replicas', 1);
    expect((await Promise.all(first.slice(2).map(primaryOf))).sort()).toEqual([a.id, b.id].sort());

    const plan = `${addressOf(f)} becomes a replica of ${addressOf(e)}`;
    expect(await form(0, nodes, '--replicas', 1, '--dry-run')).toContain(plan);
    expect(await nodesOf(a)).not.toContain(e.id);
    expect(await form(0, nodes, '--replicas', 1)).toContain(`${addressOf(e)} has no slots.`);
    expect([await primaryOf(e), await primaryOf(f)]).toEqual(['-', e.id]);
    expect(await Promise.all([a, b, e].map(slotCount))).toEqual([8192, 8192, 0]);
    expect(await form(0, nodes, '--replicas', 1)).not.toContain('>>>');
  });

  test('adds a node to which an interrupted run has copied the functions, but none with others', async () => {
    const [[old], [fresh]] = [await createCluster(1), await startNodes(1)];
    const library = (result: number) =>
      `#!lua name=lib\nserver.register_function('f', function() return ${result} end)`;
    await old.client.send('FUNCTION', 'LOAD', library(1));
    await fresh.client.send('FUNCTION', 'LOAD', library(2));
    expect(await form(1, [old, fresh])).toContain('already has functions');
    await fresh.client.send('FUNCTION', 'LOAD', 'REPLACE', library(1));
    await form(0, [old, fresh]);
    expect(await nodesOf(old)).toContain(fresh.id);
  });

  test.each(['yes', 'no'])(
    'leaves no shard without a replica after a removal (durable: %s)',
    async (durable) => {
      const nodes = await startNodes(6, '--durable-replication', durable, '--cluster-migration-barrier', '9');
      await form(0, nodes, '--replicas', 1);
      const kept = nodes.slice(0, 4);
      const seed = addressOf(kept[0]!);
      for (const node of nodes.slice(4)) await tool(0, 'del-node', seed, addressOf(node));
      expect(await form(1, kept, '--replicas', 1)).toContain('No replica is left');
      expect(await tool(0, 'check', seed)).toContain('has no replica.');
      const emptied = await primaryOf(kept[3]!);
      await tool(0, 'rebalance', seed, '--weight', `${emptied}=0`, '--yes');
      await expect.poll(() => Promise.all(kept.map(primaryOf))).not.toContain(emptied);
      await form(0, kept, '--replicas', 1);
      const owners = kept
        .slice(0, 3)
        .map(({ id }) => id)
        .filter((id) => id !== emptied);
      expect((await Promise.all(kept.map(primaryOf))).sort()).toEqual(['-', '-', ...owners.sort()]);
    },
  );

  test('does not merge two clusters', async () => {
    const [[a], [b]] = [await createCluster(1), await createCluster(1)];
    expect(await form(1, [a, b])).toContain('are in different clusters. Nothing was changed.');
    expect(await nodesOf(a)).not.toContain(b.id);
  });

  test('does not give away the slots of a primary that has lost its files', async () => {
    const [kept] = await startNodes(1);
    const [[lost], [fresh]] = await Promise.all(
      [0, 1].map(() => startNodes(1, '--cluster-announce-hostname', 'localhost')),
    );
    await form(0, [kept, lost]);
    await expect.poll(() => nodesOf(kept)).toContain(',localhost');
    await lost.server.kill();
    expect(await form(1, [kept, fresh], '--wait', 1)).toContain('no replica has taken over the slots of');
    expect([await slotCount(kept), await slotCount(fresh)]).toEqual([8192, 0]);
    expect(await nodesOf(kept)).toContain(lost.id);
  });

  test.each(['replica', 'primary'])(
    'recognizes a %s that has lost its files by its address',
    async (role) => {
      const nodes = await createCluster(1, 1);
      const [kept, lost] = role === 'replica' ? nodes : nodes.toReversed();
      await lost.server.kill();
      const fresh = await startKvasir(memberOptions(lost.bus), { port: lost.server.port });
      onTestFinished(() => fresh.kill());
      await expect.poll(() => nodesOf(kept)).toContain('noaddr');
      if (role === 'primary') {
        expect(await form(1, nodes, '--replicas', 1, '--wait', 1)).toContain('no replica has taken over');
        await kept.client.send('CLUSTER', 'FAILOVER', 'TAKEOVER');
      }
      expect(await form(0, nodes, '--replicas', 1)).toContain(`becomes a replica of ${addressOf(kept)}`);
      expect(await nodesOf(kept)).not.toContain(lost.id);
    },
  );

  test('does not remove a listed node whose former address an empty node has now', async () => {
    const [primary, replica] = await createCluster(1, 1);
    await primary.client.send('SET', 'a', 1);
    // The primary does not hear of the replica's new address.
    await primary.client.send('DEBUG', 'DROP-CLUSTER-PACKET-FILTER', -2);
    const port = await freePort();
    await replica.client.send('CONFIG', 'SET', 'port', port);
    const fresh = await startKvasir(memberOptions(await freePort()), { port: replica.server.port });
    onTestFinished(() => fresh.kill());
    const addresses = [addressOf(primary), `127.0.0.1:${port}`, addressOf(replica)];
    const output = await tool(1, 'form', ...addresses, '--replicas', 2, '--wait', 1);
    expect(output).not.toContain('leaves the cluster');
    expect(await nodesOf(primary)).toContain(replica.id);
  });

  test('waits for a node, but not for a password', async () => {
    expect(await tool(1, 'form', `127.0.0.1:${await freePort()}`, '--wait', 1)).toContain(
      'Timed out waiting for',
    );
    const [node] = await startNodes(1);
    await node.client.send('CONFIG', 'SET', 'requirepass', 'pw');
    expect(await form(1, [node], '--password', 'wrong')).toMatch(/^\S+ WRONGPASS/);
  });
});

describe('hand-over', () => {
  test('promotes the replica, and has nothing to do on a replica', async () => {
    const [primary, replica] = await createCluster(1, 1);
    expect(await tool(0, 'hand-over', addressOf(replica))).toContain('has no slots to hand over');
    expect(await tool(0, 'hand-over', addressOf(primary), '--dry-run')).toContain(
      `would fail over to ${addressOf(replica)}`,
    );
    expect(await primaryOf(replica)).toBe(primary.id);
    await tool(0, 'hand-over', addressOf(primary));
    expect(await primaryOf(primary)).toBe(replica.id);
  });

  test("does not take the migration of a primary's first slot for a failover", async () => {
    const [source, target] = await createCluster(2, 1);
    // The source has not heard yet that the target claims slot 0.
    await source.client.send('DEBUG', 'DROP-CLUSTER-PACKET-FILTER', -2);
    await target.client.send('CLUSTER', 'SETSLOT', 0, 'IMPORTING', source.id);
    await target.client.send('CLUSTER', 'SETSLOT', 0, 'NODE', target.id);
    expect([await slotCount(source), await slotCount(target)]).toEqual([8192, 8193]);
    expect(await tool(0, 'hand-over', addressOf(source), '--dry-run')).toContain('Handing over the slots');
  });

  test('begins no further attempt after --wait', async () => {
    const [primary] = await createCluster(1, 1);
    await primary.client.send('DEBUG', 'DROP-CLUSTER-PACKET-FILTER', MessageType.mfstart);
    const output = await tool(1, 'hand-over', addressOf(primary), '--wait', 1);
    expect(output.match(/failing over to/g)).toHaveLength(1);
    expect(output).toContain('did not take over in 1 s');
  });

  test('hands over again if the slots return before every node has heard of the failover', async () => {
    const [primary, successor, deaf] = await createCluster(
      1,
      2,
      '--cluster-manual-failover-timeout',
      '60000',
    );
    // The last replica stays out of sync and hears nothing, so the command keeps waiting for it.
    await deaf.client.send('DEBUG', 'DROP-CLUSTER-PACKET-FILTER', -2);
    await deaf.client.send('CONFIG', 'SET', 'primaryauth', 'wrong', 'primaryuser', 'unknown');
    await deaf.client.send('CLIENT', 'KILL', 'TYPE', 'primary');
    const command = new ToolProcess([...KVASIR, 'cluster', 'hand-over', addressOf(primary), '--wait', 600]);
    await command.printed('has not heard of the failover');
    expect(await primary.client.send('CLUSTER', 'FAILOVER')).toBe('OK');
    await expect.poll(() => command.stdout.match(/failing over to/g)).toHaveLength(2);
    await deaf.client.send('DEBUG', 'DROP-CLUSTER-PACKET-FILTER', -1);
    expect((await command.exited).code).toBe(0);
    expect(await primaryOf(primary)).toBe(successor.id);
  });

  test('fails without a replica', async () => {
    const [primary] = await createCluster(1);
    expect(await tool(1, 'hand-over', addressOf(primary))).toContain('keeps its slots: it has no replica.');
  });
});
