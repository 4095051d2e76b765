import type { VNode } from 'preact';
import type { Bytes } from '../../http/api/contract.js';
import { Empty } from '../components/feedback.js';

export function NoMatch({ noun, pattern }: { noun: string; pattern: Bytes }): VNode {
  return (
    <Empty title={`No matching ${noun}`}>
      A pattern matches the whole name. Use * for any text.
      {pattern.includes('\\') && ' A backslash starts an escape, so write \\\\ to find one.'}
    </Empty>
  );
}
