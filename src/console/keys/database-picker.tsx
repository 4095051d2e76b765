import type { VNode } from 'preact';
import { useEffect, useRef } from 'preact/hooks';
import { call } from '../api.js';
import { Select } from '../components/controls.js';
import { plural } from '../format.js';
import { useQuery } from '../hooks.js';
import { select } from '../selection.js';

const POLL_MS = 10_000;
/** The default of `databases`, for a user who may not read that parameter. */
const USUAL_DATABASES = 16;
const MAX_EMPTY_DATABASES = 1024;

const onChange = (db: number): void => select({ db, key: null });

/** Chooses the database of all screens. */
export function DatabasePicker({ db }: { db: number }): VNode {
  const { data: count } = useQuery(() => call('database-count', {}), []);
  const { data = [], error } = useQuery(() => call('databases', {}), [], POLL_MS);
  const input = useRef<HTMLInputElement>(null);
  // The URL can change the database too. A `value` prop would overwrite typing at each render.
  useEffect(() => {
    if (input.current) input.current.value = String(db);
  }, [db]);
  // A user without INFO can still read keys.
  if (error?.status === 403) {
    return (
      <label class="row">
        Database
        <input
          ref={input}
          type="number"
          min="0"
          defaultValue={db}
          onChange={(event) => onChange(Number(event.currentTarget.value))}
        />
      </label>
    );
  }
  const options: Record<string, string> = { [db]: `Database ${db}` };
  const offered = count === undefined ? 0 : Math.min(count ?? USUAL_DATABASES, MAX_EMPTY_DATABASES);
  for (let empty = 0; empty < offered; empty++) options[empty] = `Database ${empty}`;
  for (const { db, keys, isProtected } of data)
    options[db] = `Database ${db} (${plural(keys, 'key')}${isProtected ? ', never evicted' : ''})`;
  return (
    <Select
      label="Database"
      options={options}
      value={String(db)}
      onChange={(value) => onChange(Number(value))}
    />
  );
}
