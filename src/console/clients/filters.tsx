/** Builds the filter arguments of CLIENT LIST. */
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { Bytes, InputOf } from '../../http/api/contract.js';
import { encodeUtf8 } from '../bytes.js';
import { Button, Form, Select } from '../components/controls.js';

const FILTERS = {
  NAME: { label: 'Name', example: 'worker-1' },
  USER: { label: 'User', example: 'default' },
  TYPE: { label: 'Type', example: 'normal, pubsub, replica or primary' },
  ID: { label: 'ID', example: '7 12' },
  IP: { label: 'IP', example: '10.0.0.5' },
  ADDR: { label: 'Address', example: '10.0.0.5:51234' },
  LADDR: { label: 'Local address', example: '10.0.0.1:6379' },
  DB: { label: 'Database', example: '0' },
  FLAGS: { label: 'Flags', example: 'b for blocked' },
  CAPA: { label: 'Capability', example: 'r' },
  'LIB-NAME': { label: 'Library', example: 'ioredis' },
  'LIB-VER': { label: 'Library version', example: '5.4.1' },
  IDLE: { label: 'Idle time', example: 'seconds' },
  MAXAGE: { label: 'Age', example: 'seconds' },
};
type FilterName = keyof typeof FILTERS;

const LABELS = Object.fromEntries(
  Object.entries(FILTERS).map(([name, { label }]) => [name, label]),
) as Record<FilterName, string>;

export interface Filter {
  readonly name: FilterName;
  readonly operator: string;
  readonly value: string;
}

function argumentsOf({ name, value }: Filter): Bytes[] {
  return [name, ...(name === 'ID' ? value.split(/[\s,]+/) : [value]).map(encodeUtf8)];
}

const excludes = ({ operator }: Pick<Filter, 'operator'>): boolean => operator === 'is not';

export function filterInput(filters: readonly Filter[]): Omit<InputOf<'clients'>, 'node'> {
  return {
    filters: filters.filter((filter) => !excludes(filter)).flatMap(argumentsOf),
    excluded: filters.filter(excludes).map((filter) => ({ filter: argumentsOf(filter) })),
  };
}

export function Filters({
  filters,
  onChange,
}: {
  filters: readonly Filter[];
  onChange: (filters: Filter[]) => void;
}): VNode {
  const [name, setName] = useState<FilterName>('NAME');
  const [value, setValue] = useState('');
  const operators = name === 'IDLE' || name === 'MAXAGE' ? ['is at least'] : ['is', 'is not'];
  const [chosen, setChosen] = useState('is');
  const operator = operators.includes(chosen) ? chosen : operators[0]!;
  // A client has one name, so a second "is" takes the place of the first. Exclusions add up.
  const replaced = filters.find(
    (filter) =>
      filter.name === name &&
      filter.operator === operator &&
      (!excludes(filter) || filter.value === value.trim()),
  );
  const add = (): void => {
    onChange([...filters.filter((filter) => filter !== replaced), { name, operator, value: value.trim() }]);
    setValue('');
  };
  return (
    <>
      <Form class="row" onSubmit={add}>
        <Select label="Filter" options={LABELS} value={name} onChange={setName} />
        <Select<string>
          label="Operator"
          options={Object.fromEntries(operators.map((one) => [one, one]))}
          value={operator}
          onChange={setChosen}
        />
        <input
          class="grow"
          aria-label="Value"
          required
          autocapitalize="none"
          placeholder={FILTERS[name].example}
          value={value}
          onInput={(event) => setValue(event.currentTarget.value)}
        />
        <Button primary>{replaced ? 'Replace filter' : 'Add filter'}</Button>
      </Form>
      {filters.length > 0 && (
        <div class="row">
          {filters.map((filter) => (
            <button
              key={filter.name + filter.operator + filter.value}
              type="button"
              class="badge info"
              title="Remove this filter"
              onClick={() => onChange(filters.filter((other) => other !== filter))}
            >
              {LABELS[filter.name]} {filter.operator} {filter.value} ×
            </button>
          ))}
        </div>
      )}
    </>
  );
}
