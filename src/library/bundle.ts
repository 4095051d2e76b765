/** The exports of the library's bundle, dist/bundle/library.cjs. */
export { onFirstStart } from '../embedded/start-listener.js';
export { serveInWorker } from '../embedded/worker.js';
export * as api from '../index.js';
