import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { GroupMember } from '../../http/api/contract.js';
import { call } from '../api.js';
import { CancelButton } from '../components/cancel.js';
import { Button, Form } from '../components/controls.js';
import { ErrorNotice, Notice } from '../components/feedback.js';
import { Dialog } from '../components/layout.js';
import { useAction, useReadOnlyReason } from '../hooks.js';

function SwitchDialog({ targets, onClose }: { targets: readonly GroupMember[]; onClose: () => void }): VNode {
  const action = useAction();
  const { run, busy, error } = action;
  const readOnlyReason = useReadOnlyReason();
  return (
    <Dialog small title="Switch over" busy={busy} onClose={onClose}>
      <Form
        class="stack"
        onSubmit={(field) => run(() => call('switch-over', { to: field('to') }).then(onClose))}
      >
        <p class="muted">
          Writes pause until the replica has them all. The former primary then closes its clients.
        </p>
        <label>
          New primary
          <select name="to" disabled={busy}>
            {targets.map(({ id, name }) => (
              <option key={id} value={id}>
                {name}
              </option>
            ))}
          </select>
        </label>
        {readOnlyReason && <Notice tone="info">{readOnlyReason}</Notice>}
        <ErrorNotice error={error} />
        <div class="row end">
          <CancelButton action={action} onClose={onClose} />
          <Button primary disabled={busy || readOnlyReason !== null}>
            Switch
          </Button>
        </div>
      </Form>
    </Dialog>
  );
}

export function SwitchOver({ members }: { members: readonly GroupMember[] }): VNode {
  // The open dialog keeps its list, so that polling cannot change the user's choice.
  const [offered, setOffered] = useState<readonly GroupMember[]>();
  const targets = members.filter(({ canTakeOver, problem }) => canTakeOver && problem === null);
  return (
    <>
      <Button disabled={targets.length === 0} onClick={() => setOffered(targets)}>
        Switch over
      </Button>
      {offered && <SwitchDialog targets={offered} onClose={() => setOffered(undefined)} />}
    </>
  );
}
