import type { VNode } from 'preact';
import { Button } from '../components/controls.js';

interface PagerProps {
  /** The cursors of the pages up to the current one. */
  trail: readonly string[];
  next: string | null | undefined;
  onChange: (trail: string[]) => void;
}

export function Pager({ trail, next, onChange }: PagerProps): VNode | null {
  if (trail.length === 1 && !next) return null;
  return (
    <div class="row spread">
      <Button repeatable disabled={trail.length === 1} onClick={() => onChange(trail.slice(0, -1))}>
        Previous
      </Button>
      <span class="muted">Page {trail.length}</span>
      <Button repeatable disabled={!next} onClick={() => onChange([...trail, next!])}>
        Next
      </Button>
    </div>
  );
}
