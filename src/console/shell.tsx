/** The frame around the screens: navigation, the connection state and the choice of a node. */

import type { VNode } from 'preact';
import { useContext, useEffect, useRef, useState } from 'preact/hooks';
import type { Health, NodeHealth, SessionInfo } from '../http/api/contract.js';
import { type ApiError, call, hasCredentials, signOut } from './api.js';
import { printable } from './bytes.js';
import { ClientsScreen } from './clients/clients.js';
import { CommandLogScreen } from './clients/command-log.js';
import type { Filter } from './clients/filters.js';
import { NodePicker } from './cluster/node-picker.js';
import { ClusterScreen } from './cluster/screen.js';
import { useRunner } from './command/runner.js';
import { CommandScreen } from './command/screen.js';
import { Button } from './components/controls.js';
import { Badge, Notice } from './components/feedback.js';
import { Brand } from './components/layout.js';
import { DatabasesScreen } from './databases/screen.js';
import { MemberPicker } from './group/members.js';
import { DataSource, NodeProblems, useClusterStatus, useGroupStatus } from './health.js';
import { LateError, useQuery, useWindowEvent } from './hooks.js';
import { AllowedDatabases } from './keys/database-picker.js';
import { KeysScreen } from './keys/screen.js';
import { MemoryScreen } from './memory/screen.js';
import { addSample, type History } from './overview/history.js';
import { OverviewScreen } from './overview/screen.js';
import { SearchScreen } from './search/screen.js';
import { formatSelection, parseSelection } from './selection.js';

const POLL_MS = 1000;
const SCREENS = {
  overview: 'Overview',
  cluster: 'Cluster',
  databases: 'Databases',
  keys: 'Keys',
  search: 'Search',
  memory: 'Memory',
  command: 'Run',
  clients: 'Clients',
  log: 'Command log',
};
type ScreenName = keyof typeof SCREENS;
/** They show the node that the user has picked. The others show the keys' owners. */
const NODE_SCREENS: readonly ScreenName[] = ['overview', 'command', 'clients', 'log'];

export function Shell({ session, onSignIn }: { session: SessionInfo; onSignIn: () => void }): VNode {
  useWindowEvent('hashchange');
  const names = (Object.keys(SCREENS) as ScreenName[]).filter(
    (name) => session.clustered || name !== 'cluster',
  );
  const screen = names.find((name) => location.hash.split('?')[0] === `#${name}`) ?? 'overview';
  // A URL that names only a screen keeps the database.
  const lastDb = useRef(0);
  if (location.hash.includes('?')) lastDb.current = parseSelection(location.hash).db;
  const allowed = useContext(AllowedDatabases);
  const db = allowed?.includes(lastDb.current) === false ? allowed[0]! : lastDb.current;
  // The key of the same name in another database is another key.
  const selection = db === lastDb.current ? { ...parseSelection(location.hash), db } : { db, key: null };
  const [picked, setPicked] = useState('');
  const group = useGroupStatus();
  const members = group.data?.nodes ?? [];
  const node = picked || (members.find(({ isServingPrimary }) => isServingPrimary)?.id ?? '');
  const runner = useRunner(node, db);
  const [clientFilters, setClientFilters] = useState<Filter[]>([]);
  const [lateError, setLateError] = useState<ApiError>();
  // Polled on every screen, so that the charts have no gaps.
  const history = useQuery<History>(
    async (previous) =>
      addSample(previous, await call('stats', { node, latency: previous?.latency !== null })),
    [node],
    POLL_MS,
  );
  // Polling the statistics also checks the connection. A separate heartbeat is needed only if the server
  // refuses the statistics, or if they come from another node.
  const needsHeartbeat = node !== '' || history.error?.temporary === false;
  const heartbeat = useQuery(
    async () => needsHeartbeat && call('session', {}),
    [needsHeartbeat],
    needsHeartbeat ? POLL_MS : undefined,
  );
  const { error } = needsHeartbeat ? heartbeat : history;
  const offline = error?.status === 0 || error?.status === 502;
  // Polling for a user who may not run INFO would fill ACL LOG.
  const isJudged = session.clustered && (screen === 'cluster' || history.error?.status !== 403);
  const isShown = screen === 'cluster' || screen === 'overview';
  const cluster = useClusterStatus(!isJudged ? 'off' : isShown ? 'shown' : 'background');
  const health: Health | undefined = cluster.data ?? group.data;
  const viewed = health?.nodes.find(({ id, myself }) => (node === '' ? myself : id === node));
  const owners: readonly NodeHealth[] =
    cluster.data?.nodes.filter(({ slots }) => slots.length > 0) ??
    members.filter(({ isServingPrimary }) => isServingPrimary);
  const sources = NODE_SCREENS.includes(screen)
    ? [viewed ?? []].flat()
    : owners.length > 0
      ? owners
      : members.filter(({ myself }) => myself);
  const picker = session.clustered ? (
    <NodePicker node={node} judged={cluster.data?.nodes} onChange={setPicked} />
  ) : (
    members.length > 0 && <MemberPicker members={members} picked={picked} onChange={setPicked} />
  );
  useEffect(() => {
    document.title = `${SCREENS[screen]} · ${session.address} · Kvasir`;
  }, [screen]);
  return (
    <LateError value={setLateError}>
      <header class="top">
        <Brand />
        <nav>
          {names.map((name) => (
            <a
              key={name}
              href={formatSelection(name, { db, key: null })}
              aria-current={name === screen ? 'page' : undefined}
            >
              {SCREENS[name]}
            </a>
          ))}
        </nav>
        <div class="row account">
          <Badge tone={offline ? 'bad' : 'good'}>{offline ? 'Disconnected' : session.address}</Badge>
          <span class="muted wide-only">{printable(session.user)}</span>
          {hasCredentials() ? (
            <Button onClick={signOut}>Sign out</Button>
          ) : (
            <Button onClick={onSignIn}>Sign in</Button>
          )}
        </div>
      </header>
      <main class="stack">
        {health && !offline && <DataSource nodes={sources} />}
        {offline && <Notice tone="bad">Connection lost. Reconnecting…</Notice>}
        {health?.outage && <Notice tone="bad">{health.outage}</Notice>}
        {health && <NodeProblems {...health} />}
        {lateError && (
          <Notice tone="warn">
            An action that you have left has ended with this message: {lateError.message}
            <button type="button" class="link" onClick={() => setLateError(undefined)}>
              Dismiss
            </button>
          </Notice>
        )}
        {runner.question && screen !== 'command' && (
          <Notice tone="warn">A command waits for your confirmation under Run.</Notice>
        )}
        <div class={offline ? 'stack offline' : 'stack'}>
          {screen === 'overview' && (
            <OverviewScreen history={history} viewed={viewed} group={group.data} picker={picker} />
          )}
          {screen === 'cluster' && <ClusterScreen status={cluster} />}
          {screen === 'databases' && <DatabasesScreen clustered={session.clustered} />}
          {screen === 'keys' && <KeysScreen selection={selection} />}
          {screen === 'search' && <SearchScreen selection={selection} />}
          {screen === 'memory' && <MemoryScreen db={db} clustered={session.clustered} />}
          {screen === 'command' && <CommandScreen picker={picker} db={db} runner={runner} />}
          {screen === 'clients' && (
            <ClientsScreen node={node} picker={picker} filters={clientFilters} onFilter={setClientFilters} />
          )}
          {screen === 'log' && <CommandLogScreen node={node} picker={picker} />}
        </div>
      </main>
    </LateError>
  );
}
