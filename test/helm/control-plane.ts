/** A private Kubernetes API server with its controllers. Pods are admitted and stored, but none runs. */
import { generateKeyPairSync, randomUUID } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { freePort } from '../support/kvasir.js';
import { ToolProcess, temporaryDirectory } from '../support/tool-process.js';

/** Returns a function that runs kubectl or helm against the new API server, and gives its output. */
export async function startControlPlane(): Promise<(...command: string[]) => Promise<string>> {
  const directory = temporaryDirectory();
  const write = (name: string, text: string | Buffer): string => {
    writeFileSync(join(directory, name), text);
    return join(directory, name);
  };
  const port = await freePort();
  const etcd = `http://127.0.0.1:${await freePort()}`;
  const token = randomUUID();
  const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
  const key = write('accounts.key', privateKey.export({ type: 'pkcs1', format: 'pem' }));
  const KUBECONFIG = write(
    'kubeconfig',
    JSON.stringify({
      apiVersion: 'v1',
      kind: 'Config',
      clusters: [
        {
          name: 'test',
          cluster: { server: `https://127.0.0.1:${port}`, 'certificate-authority': 'apiserver.crt' },
        },
      ],
      users: [{ name: 'test', user: { token } }],
      contexts: [{ name: 'test', context: { cluster: 'test', user: 'test' } }],
      'current-context': 'test',
    }),
  );
  // No inherited variable may lead a tool to another cluster.
  const inherited = Object.keys(process.env).filter((name) => /^(HELM_|KUBE|ETCD_)/.test(name));
  const env = {
    ...Object.fromEntries(inherited.map((name) => [name, undefined])),
    KUBECONFIG,
    HOME: directory,
  };
  const start = (...command: string[]): void => {
    const server = new ToolProcess(command, env);
    onTestFinished(async () => void (await server.kill('SIGKILL')));
  };
  const run = async (...command: string[]): Promise<string> => {
    const { code, stdout, stderr } = await new ToolProcess(command, env).exited;
    if (code !== 0 || stderr.includes('would violate')) throw new Error(`${command.join(' ')}: ${stderr}`);
    return stdout;
  };

  start(
    'etcd',
    `--data-dir=${directory}/etcd`,
    `--listen-client-urls=${etcd}`,
    `--advertise-client-urls=${etcd}`,
    `--listen-peer-urls=http://127.0.0.1:${await freePort()}`,
  );
  start(
    'kube-apiserver',
    `--etcd-servers=${etcd}`,
    `--secure-port=${port}`,
    `--cert-dir=${directory}`,
    '--bind-address=127.0.0.1',
    '--advertise-address=127.0.0.1',
    '--endpoint-reconciler-type=none',
    `--token-auth-file=${write('tokens', `${token},test,test,system:masters\n`)}`,
    `--service-account-key-file=${key}`,
    `--service-account-signing-key-file=${key}`,
    '--service-account-issuer=test',
  );
  await expect
    .poll(() => run('kubectl', 'get', '--raw=/readyz'), { timeout: 120_000, interval: 1000 })
    .toBe('ok');
  start(
    'kube-controller-manager',
    `--kubeconfig=${KUBECONFIG}`,
    '--controllers=statefulset,job,serviceaccount,disruption',
    '--leader-elect=false',
    '--secure-port=0',
  );
  return run;
}
