/** The bundle of the tools that have none of their own. */
import { createProgram } from '../main.js';
import { runProgram } from '../root.js';
import type { Main } from './launch.js';

export const main: Main = (started) => runProgram(createProgram(), process.argv).then(started);
