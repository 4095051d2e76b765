/**
 * `npm run test:dev`: runs tests on the development build (cmake/development.cmake). Runs in the package root.
 *
 *   npm run test:dev -- [vitest arguments]
 *   npm run test:dev -- --torture [arguments of the torture test]
 *   npm run test:dev -- --exec PROGRAM [arguments]
 *   npm run test:dev -- --build
 */
import { resolve } from 'node:path';
import { buildAddon, main, runOn } from './test-command.js';

const TREE = resolve('build-dev');

await main(async (args) => {
  await buildAddon(TREE, '-DKVASIR_DEV=ON');
  return args[0] === '--build' ? 0 : runOn(TREE, args);
});
