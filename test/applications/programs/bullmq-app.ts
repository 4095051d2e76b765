/** A BullMQ worker, or its producer. */
import { Queue, Worker } from 'bullmq';
import { isWorker, produce, record } from './jobs.ts';

const connection = { url: process.env.URL! };
if (isWorker) {
  new Worker('jobs', async ({ data }) => record(data), { connection }).on('error', console.error);
} else {
  const queue = new Queue('jobs', { connection }).on('error', console.error);
  await produce((job) => queue.add('record', job));
}
