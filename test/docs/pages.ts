/** The manual's pages and their code blocks. */

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { packageRoot } from '../../src/base/package-root.js';

const FENCED = /^```(\w*).*\n([\s\S]*?)^```$/gm;

/** Paths from the root of the package. */
export const PAGES = [
  'README.md',
  'ARCHITECTURE.md',
  'SECURITY.md',
  ...['docs', 'bench/results'].flatMap((folder) =>
    readdirSync(join(packageRoot, folder), { recursive: true, encoding: 'utf8' })
      .filter((name) => name.endsWith('.md'))
      .map((name) => join(folder, name)),
  ),
];

export const readPage = (page: string) => readFileSync(join(packageRoot, page), 'utf8');

export const withoutCodeBlocks = (text: string) => text.replace(FENCED, '');

export const codeBlocks = (text: string, language: string) =>
  [...text.matchAll(FENCED)].filter((match) => match[1] === language).map((match) => match[2]!);
