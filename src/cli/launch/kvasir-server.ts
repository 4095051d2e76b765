/** The bundle of the server. */
import { serve } from '../process/program.js';
import { serverMain } from '../server.js';
import { serverCommandMain } from '../server-command.js';
import type { Main } from './launch.js';

/** `kvasir-server` */
export const main: Main = (started) => serverMain(process.argv, (start) => serve(start).then(started));

/** `kvasir server` and `kvasir container` */
export const commandMain: Main = (started) =>
  serverCommandMain(process.argv, (start) => serve(start).then(started));
