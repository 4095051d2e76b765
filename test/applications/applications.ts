/** Unmodified applications, with the settings that docs/guides/tenants.md names. */
import { join } from 'node:path';
import { packageRoot } from '../../src/base/package-root.js';
import { readPage } from '../docs/pages.js';

export const DIRECTORY = join(packageRoot, 'build-ci/applications');

export interface Application {
  readonly name: string;
  /** Its last word is the file with the application's source. */
  readonly producer: string;
  readonly worker?: string;
  /** Its jobs are messages, which a subscriber misses while it connects again. */
  readonly isBroadcast?: true;
  /** The list off which its worker pops jobs. It does not run a job if a crash cuts off that reply. */
  readonly poppedList?: string;
  /** Its worker loses a job that it has just taken if nothing listens at its URL. */
  readonly stopsForRestart?: true;
}

const SOCKET_IO = {
  name: 'Socket.IO',
  producer: 'node socket-io-app.ts',
  worker: 'node socket-io-app.ts work',
  isBroadcast: true,
} as const;

export const APPLICATIONS: readonly Application[] = [
  {
    name: 'Sidekiq',
    producer: 'ruby sidekiq_app.rb',
    worker: 'sidekiq -c 1 -r ./sidekiq_app.rb',
    poppedList: 'queue:default',
  },
  {
    name: 'Celery',
    producer: 'venv/bin/python celery_app.py',
    worker: 'venv/bin/celery -A celery_app worker -c 1 --without-gossip',
    poppedList: 'celery',
    stopsForRestart: true,
  },
  {
    name: 'RQ',
    producer: 'venv/bin/python rq_app.py',
    worker: 'venv/bin/rq worker',
    poppedList: 'rq:queue:default',
    stopsForRestart: true,
  },
  { name: 'BullMQ', producer: 'node bullmq-app.ts', worker: 'node bullmq-app.ts work' },
  { name: 'Django', producer: 'venv/bin/python django_app.py' },
  // These two use the same channels.
  SOCKET_IO,
  SOCKET_IO,
];

/** The code in the application's row of the guide's table: a query for its URL, and settings for its source or its worker's command. */
export function settingsInGuide({ name }: Application): { query: string; inSource: string[] } {
  const rows = readPage('docs/guides/tenants.md').matchAll(/^\| (.+) \| (.+) \|$/gm);
  const [, , cell] = rows.find(([, names]) => names!.includes(name))!;
  const settings = Array.from(cell!.matchAll(/`(.+?)`/g), ([, code]) => code!);
  const query = settings.find((setting) => setting.startsWith('?')) ?? '';
  return { query, inSource: settings.filter((setting) => setting !== query) };
}
