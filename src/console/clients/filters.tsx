/** Builds the filter arguments of CLIENT LIST. */
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { Bytes } from '../../http/api/contract.js';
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

export function filterArguments({ name, operator, value }: Filter): Bytes[] {
  const values = name === 'ID' ? value.split(/[\s,]+/) : [value];
  return [operator === 'is not' ? `NOT-${name}` : name, ...values.map(encodeUtf8)];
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
  const add = (operator: string): void => {
    // CLIENT LIST accepts each filter only once, so a new value replaces the old one.
    const others = filters.filter((filter) => filter.name !== name || filter.operator !== operator);
    onChange([...others, { name, operator, value: value.trim() }]);
    setValue('');
  };
  return (
    <>
      <Form class="row" onSubmit={(field) => add(field('operator'))}>
        <Select label="Filter" options={LABELS} value={name} onChange={setName} />
        <select name="operator" aria-label="Operator">
          {operators.map((operator) => (
            <option key={operator}>{operator}</option>
          ))}
        </select>
        <input
          class="grow"
          aria-label="Value"
          required
          autocapitalize="none"
          placeholder={FILTERS[name].example}
          value={value}
          onInput={(event) => setValue(event.currentTarget.value)}
        />
        <Button primary>Add filter</Button>
      </Form>
      {filters.length > 0 && (
        <div class="row">
          {filters.map((filter) => (
            <button
              key={filter.name + filter.operator}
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
