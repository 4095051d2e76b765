/** The bundle of the tools: `kvasir` with any command but `server` and `container`. */
import { kvasirMain } from '../main.js';
import type { Main } from './launch.js';

export const main: Main = (started) => kvasirMain(process.argv).then(started);
