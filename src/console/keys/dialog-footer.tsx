import type { ComponentChildren, VNode } from 'preact';
import { CancelButton } from '../components/cancel.js';
import { Button } from '../components/controls.js';
import { ErrorNotice } from '../components/feedback.js';
import type { Action } from '../hooks.js';

interface DialogFooterProps {
  action: Action;
  /** Of the button that confirms. */
  label: string;
  danger?: boolean;
  disabled?: boolean;
  /** Without it, the button submits its form. */
  onConfirm?: () => Promise<void>;
  onClose: () => void;
  /** Further buttons. */
  children?: ComponentChildren;
}

/** The outcome of a dialog's action, and the buttons that cancel and confirm it. */
export function DialogFooter(props: DialogFooterProps): VNode {
  const { action, label, danger = false, disabled = false, onConfirm, onClose, children } = props;
  return (
    <>
      <ErrorNotice error={action.error} />
      <div class="row end">
        <CancelButton action={action} onClose={onClose} />
        {children}
        <Button
          primary
          danger={danger}
          disabled={action.busy || disabled}
          onClick={onConfirm && (() => action.run(onConfirm))}
        >
          {label}
        </Button>
      </div>
    </>
  );
}
