import type { VNode } from 'preact';
import { useMemo } from 'preact/hooks';
import { indentedTokens } from '../json.js';

/** Invisible characters and direction overrides, which printable() also escapes. */
const INVISIBLE = /[\p{C}\p{Zl}\p{Zp}]/gu;

function escapeUnits(char: string): string {
  return char.replace(/[\s\S]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`);
}

function highlight(token: string, index: number, tokens: readonly string[]): VNode | string {
  if (/^[\s{}[\],:]/.test(token)) return token;
  if (!token.startsWith('"')) return <span class="warn">{token}</span>;
  return (
    <bdi class={tokens[index + 1] === ':' ? 'info' : 'good'}>{token.replace(INVISIBLE, escapeUnits)}</bdi>
  );
}

/** Valid JSON, indented and coloured. */
export function JsonText({ text }: { text: string }): VNode {
  return useMemo(() => <span class="json">{indentedTokens(text).map(highlight)}</span>, [text]);
}
