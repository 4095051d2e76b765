/** One of two Socket.IO servers. The producer broadcasts each job, and a client of the worker records it. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { createAdapter } from '@socket.io/redis-adapter';
import { Redis } from 'ioredis';
import { Server } from 'socket.io';
import { io } from 'socket.io-client';
import { isWorker, produce, record } from './jobs.ts';

const connect = () => new Redis(process.env.URL!, { maxRetriesPerRequest: null }).on('error', console.error);
const http = createServer();
const server = new Server(http, { adapter: createAdapter(connect(), connect()) });
await once(http.listen(0, '127.0.0.1'), 'listening');
if (isWorker) io(`http://127.0.0.1:${(http.address() as AddressInfo).port}`).on('job', record);
else await produce(async (job) => server.emit('job', job));
