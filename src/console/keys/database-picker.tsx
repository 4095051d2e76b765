import { createContext, type VNode } from 'preact';
import { useContext, useEffect, useRef } from 'preact/hooks';
import { call, WRITE_ENDED } from '../api.js';
import { Select } from '../components/controls.js';
import { plural } from '../format.js';
import { useQuery, useWindowEvent } from '../hooks.js';
import { select } from '../selection.js';

const POLL_MS = 10_000;
/** The default of `databases`, for a user who may not read that parameter. */
const USUAL_DATABASES = 16;
const MAX_EMPTY_DATABASES = 1024;

/** The databases that the user may use, or null for all. */
export const AllowedDatabases = createContext<readonly number[] | null>(null);

interface DatabasePickerProps {
  db: number;
  onChange?: (db: number) => void;
}

/** Chooses the database of all screens. */
export function DatabasePicker({
  db,
  onChange = (chosen) => select({ db: chosen, key: null }),
}: DatabasePickerProps): VNode {
  const allowed = useContext(AllowedDatabases);
  const { data: count } = useQuery(async () => (allowed ? 0 : call('database-count', {})), []);
  const { data = [], error, refresh } = useQuery(() => call('databases', {}), [], POLL_MS);
  const writes = useWindowEvent(WRITE_ENDED);
  useEffect(() => {
    if (writes > 0 && error === undefined) refresh();
  }, [writes]);
  const input = useRef<HTMLInputElement>(null);
  // The URL can change the database too. A `value` prop would overwrite typing at each render.
  useEffect(() => {
    if (input.current) input.current.value = String(db);
  }, [db]);
  // A user without INFO can still read keys.
  if (error?.status === 403 && allowed === null) {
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
  for (const own of allowed ?? []) options[own] = `Database ${own}`;
  for (const { db, keys, isProtected } of data) {
    if (allowed?.includes(db) === false) continue;
    const facts = ` (${plural(keys, 'key')}${isProtected ? ', never evicted' : ''})`;
    options[db] = `Database ${db}${error ? '' : facts}`;
  }
  return (
    <Select
      label="Database"
      options={options}
      value={String(db)}
      onChange={(value) => onChange(Number(value))}
    />
  );
}
