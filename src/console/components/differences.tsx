import type { VNode } from 'preact';
import type { NodeHealth } from '../../http/api/contract.js';
import { call } from '../api.js';
import { printable } from '../bytes.js';
import { useQuery } from '../hooks.js';
import { Button } from './controls.js';
import { Loaded, Notice } from './feedback.js';
import { Card } from './layout.js';

/**
 * Compares again when a node stops or returns. It does not poll, because a comparison reads the code of every library
 * from every node.
 */
export function DifferencesCard({ nodes }: { nodes: readonly NodeHealth[] }): VNode {
  const running = nodes.filter(({ problem }) => !problem?.isDown).map(({ id }) => id);
  const query = useQuery(() => call('differences', {}), running.sort());
  return (
    <Card title="Differences" aside={<Button onClick={query.refresh}>Compare again</Button>}>
      <Loaded query={query}>
        {(texts) =>
          texts.length === 0 ? (
            <p class="muted">The running nodes have the same users, functions and important settings.</p>
          ) : (
            texts.map((text) => (
              <Notice key={text} tone="warn">
                {printable(text)}
              </Notice>
            ))
          )
        }
      </Loaded>
    </Card>
  );
}
