/** The Node.js that the container image ships, on which the published figures are measured. */
import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';

export function imageNodeMajor(dockerfile: string): string {
  const major = /^ARG NODE_IMAGE=node:(\d+)/m.exec(dockerfile)?.[1];
  if (major === undefined) throw new Error('The Dockerfile names no version of Node in NODE_IMAGE.');
  return major;
}

/** Returns the path of the program. It is installed from npm unless the running Node has that major version. */
export function findOrInstallImageNode(): string {
  const major = imageNodeMajor(readFileSync('Dockerfile', 'utf8'));
  if (process.versions.node.startsWith(`${major}.`)) return process.execPath;
  const prefix = resolve(`.cache/bench/node-${major}`);
  const name = `node-linux-${process.arch}`;
  const program = join(prefix, 'node_modules', name, 'bin/node');
  if (!existsSync(program)) {
    const options = ['--prefix', prefix, '--no-save', '--no-audit', '--no-fund'];
    execFileSync('npm', ['install', ...options, `${name}@${major}`], { stdio: 'inherit' });
  }
  return program;
}
