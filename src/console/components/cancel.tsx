import type { VNode } from 'preact';
import type { Action } from '../hooks.js';
import { Button } from './controls.js';

/** The button that leaves a dialog. It offers to cancel only while nothing may have been written. */
export function CancelButton({ action, onClose }: { action: Action; onClose: () => void }): VNode {
  return (
    <>
      {action.busy && (
        <span class="muted" role="status">
          Waiting for the server…
        </span>
      )}
      <Button disabled={action.busy} onClick={onClose}>
        {action.error?.isOutcomeUnknown ? 'Close' : 'Cancel'}
      </Button>
    </>
  );
}
