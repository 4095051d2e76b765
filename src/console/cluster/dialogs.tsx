/**
 * The dialogs that move and rebalance slots. Each shows a form, previews the moves, and then starts exactly
 * the previewed moves.
 */
import type { ComponentChildren, VNode } from 'preact';
import { useState } from 'preact/hooks';
import { type DatabaseLayout, slotOfWholeDatabase } from '../../base/whole-databases.js';
import type { MoveFindings, SlotMove, SlotRange } from '../../http/api/contract.js';
import { call } from '../api.js';
import { Button, Form, type ReadField } from '../components/controls.js';
import { ErrorNotice } from '../components/feedback.js';
import { Dialog } from '../components/layout.js';
import { plural } from '../format.js';
import { useAction } from '../hooks.js';
import { Findings, Preview } from './preview.js';
import { NodeName } from './shards.js';
import { countSlots, formatRanges, parseRanges, primariesOf, type ShardNode } from './slots.js';

interface DialogProps {
  nodes: readonly ShardNode[];
  keysBySlot: readonly number[] | undefined;
  onClose: () => void;
}

interface PlanDialogProps extends DialogProps {
  title: string;
  plan: (field: ReadField) => Promise<SlotMove[]>;
  children: ComponentChildren;
}

function workingPrimaries(nodes: readonly ShardNode[]): ShardNode[] {
  return primariesOf(nodes).filter(({ problem }) => !problem?.isDown);
}

function PlanDialog({ title, plan, nodes, keysBySlot, onClose, children }: PlanDialogProps): VNode {
  const [moves, setMoves] = useState<SlotMove[]>();
  const [findings, setFindings] = useState<MoveFindings>();
  const { run, busy, error } = useAction();
  const total = countSlots(moves?.flatMap(({ slots }) => slots) ?? []);
  const start = (): void => run(() => call('migrate', { moves: moves! }).then(onClose));
  const preview = async (field: ReadField): Promise<void> => {
    setMoves(undefined);
    const planned = await plan(field);
    setFindings(await call('check-moves', { moves: planned }));
    setMoves(planned);
  };
  const isStarting = busy && moves !== undefined;
  return (
    <Dialog title={title} busy={isStarting} onClose={onClose}>
      <Form class="stack" onInput={() => setMoves(undefined)} onSubmit={(field) => run(() => preview(field))}>
        <fieldset class="stack" disabled={busy}>
          {children}
        </fieldset>
        {moves && <Preview nodes={nodes} moves={moves} keysBySlot={keysBySlot} />}
        {moves && findings && <Findings {...findings} />}
        <ErrorNotice error={error} />
        <div class="row end">
          {isStarting && (
            <span class="muted" role="status">
              Starting the moves…
            </span>
          )}
          <Button disabled={isStarting} onClick={onClose}>
            Close
          </Button>
          <Button primary={total === 0} disabled={busy}>
            Preview
          </Button>
          <Button
            primary={total > 0}
            disabled={busy || total === 0 || findings?.obstacles.length !== 0}
            onClick={start}
          >
            {total > 0 ? `Move ${plural(total, 'slot')}` : 'Move'}
          </Button>
        </div>
      </Form>
    </Dialog>
  );
}

function TargetField({ nodes }: Pick<DialogProps, 'nodes'>): VNode {
  return (
    <label>
      Target
      <select name="to">
        {workingPrimaries(nodes).map(({ id, name }) => (
          <option key={id} value={id}>
            {name}
          </option>
        ))}
      </select>
    </label>
  );
}

export function MoveDialog({ selection, ...props }: DialogProps & { selection: SlotRange | null }): VNode {
  const plan = (field: ReadField): Promise<SlotMove[]> =>
    call('plan-move', { slots: parseRanges(field('slots')), to: field('to') });
  return (
    <PlanDialog title="Move slots" plan={plan} {...props}>
      <label>
        Slots
        <input
          name="slots"
          required
          autocomplete="off"
          placeholder="0-999, 4000"
          defaultValue={selection ? formatRanges([selection]) : ''}
        />
      </label>
      <TargetField nodes={props.nodes} />
    </PlanDialog>
  );
}

export function MoveDatabaseDialog({ layout, ...props }: DialogProps & { layout: DatabaseLayout }): VNode {
  const plan = (field: ReadField): Promise<SlotMove[]> => {
    const slot = slotOfWholeDatabase(Number(field('db')));
    return call('plan-move', { slots: [[slot, slot]], to: field('to') });
  };
  return (
    <PlanDialog title="Move database" plan={plan} {...props}>
      <label>
        Database
        <input name="db" type="number" required min={layout.firstWhole} max={layout.count - 1} />
      </label>
      <TargetField nodes={props.nodes} />
    </PlanDialog>
  );
}

export function RebalanceDialog(props: DialogProps): VNode {
  const primaries = workingPrimaries(props.nodes);
  const plan = (field: ReadField): Promise<SlotMove[]> =>
    call('plan-rebalance', { weights: primaries.map(({ id }) => ({ node: id, weight: Number(field(id)) })) });
  return (
    <PlanDialog title="Rebalance" plan={plan} {...props}>
      <p class="muted">Each primary gets slots in proportion to its weight. A weight of 0 empties it.</p>
      {primaries.map(({ id }) => (
        <label key={id} class="row spread">
          <NodeName nodes={props.nodes} id={id} />
          <input name={id} type="number" required min="0" step="any" defaultValue="1" />
        </label>
      ))}
    </PlanDialog>
  );
}
