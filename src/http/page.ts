/** The console as one document. It has no other resources, so it can also be the body of a 401 and ask for a password. */
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { packageRoot } from '../base/package-root.js';

export interface Page {
  readonly body: Buffer;
  readonly headers: Readonly<Record<string, string>>;
}

export function loadPage(): Page {
  const read = (name: string): string => readFileSync(join(packageRoot, 'dist/bundle/console', name), 'utf8');
  const hash = (text: string): string => `'sha256-${createHash('sha256').update(text).digest('base64')}'`;
  const script = read('main.js');
  const style = read('style.css');
  const html = `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>Kvasir</title>
<link rel="icon" href="data:image/svg+xml,${encodeURIComponent(read('logo.svg'))}">
<style>${style}</style>
<noscript>The console needs JavaScript.</noscript>
<div id="app"></div>
<script type="module">${script}</script>
</html>`;
  return {
    body: Buffer.from(html),
    headers: {
      'Content-Type': 'text/html; charset=utf-8',
      'Content-Security-Policy':
        `default-src 'none'; script-src ${hash(script)}; style-src ${hash(style)}; img-src data:; ` +
        "connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
    },
  };
}
