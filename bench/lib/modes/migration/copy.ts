/**
 * The two child processes of the floor. `copy.js BYTES` prints a port, on which it serves that many bytes.
 * `copy.js BYTES PORT` reads them into new memory at its first input, and prints the count before and after.
 */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';

const BLOCK_BYTES = 256 * 1024;

/** Sends the same block again and again, so it does less than any source. */
function serve(bytes: number): void {
  const block = Buffer.alloc(BLOCK_BYTES, 1);
  const server = createServer(async (socket) => {
    server.close();
    for (let left = bytes; left > 0; left -= BLOCK_BYTES)
      if (!socket.write(block.subarray(0, left))) await once(socket, 'drain');
    socket.end();
  });
  server.listen(0, '127.0.0.1', () => console.log((server.address() as AddressInfo).port));
}

async function receive(bytes: number, port: number): Promise<void> {
  const memory = Buffer.allocUnsafeSlow(bytes + BLOCK_BYTES);
  console.log(0);
  await once(process.stdin, 'data');
  let received = 0;
  const onread = {
    buffer: (): Buffer => memory.subarray(received, received + BLOCK_BYTES),
    callback: (size: number): boolean => {
      received += size;
      return true;
    },
  };
  await once(connect({ host: '127.0.0.1', port, onread }), 'end');
  console.log(received);
}

const [bytes, port] = process.argv.slice(2).map(Number) as [number, number?];
if (port === undefined) serve(bytes);
else await receive(bytes, port);
