/**
 * Starts and stops the components of Kubernetes inside the sandbox. They outlive the process that starts them, and end
 * with the sandbox.
 */
import { spawn } from 'node:child_process';
import { closeSync, mkdirSync, openSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { insist } from '../../../harness/until';
import { callApi } from './api';
import { COMMANDS, FILES, KEY } from './configuration';
import { signal } from './containers';
import { setDnsFaults } from './dns';
import { CERTIFICATE, COMPONENT_LOGS, NODE_ADDRESS, NODE_NAME, STATE } from './layout';
import { outputOf } from './programs';
import { createStorageClass } from './volumes';

/** A guard against hanging on a busy machine. */
const START_MS_MAX = 180_000;

type Component = keyof typeof COMMANDS;

/** @param addOns the command that serves DNS and volumes */
export async function startKubernetes(addOns: readonly string[]): Promise<void> {
  await writeFiles();
  startComponent('containerd');
  startComponent('etcd');
  await startApiServer();
  await createStorageClass();
  startDaemon('add-ons', addOns);
  for (const name of ['kubelet', 'kube-controller-manager', 'kube-scheduler'] as const) startComponent(name);
  await untilApiSays(`/api/v1/nodes/${NODE_NAME}`, 'KubeletReady');
  startComponent('kube-proxy');
  await untilApiSays('/api/v1/namespaces/default/serviceaccounts/default', 'default');
  await insist('kube-proxy is ready', async () => (await fetch('http://127.0.0.1:10256/healthz')).ok, START_MS_MAX);
}

export async function startApiServer(): Promise<void> {
  startComponent('kube-apiserver');
  await untilApiSays('/readyz', 'ok');
}

export async function stopComponent(name: Component): Promise<void> {
  const pid = pidOf(name);
  signal(pid, 'SIGKILL');
  await insist(`${name} has ended`, () => !signal(pid, 0));
}

export function pidOf(name: Component | 'add-ons'): number {
  return Number(readFileSync(`${STATE}/${name}.pid`, 'utf8'));
}

function untilApiSays(path: string, word: string): Promise<unknown> {
  return insist(`${path} says ${word}`, async () => (await callApi('GET', path)).includes(word), START_MS_MAX);
}

async function writeFiles(): Promise<void> {
  mkdirSync(COMPONENT_LOGS, { recursive: true });
  for (const [path, text] of Object.entries(FILES)) {
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, text, { mode: 0o600 });
  }
  await setDnsFaults();
  await outputOf(['openssl', 'ecparam', '-genkey', '-name', 'prime256v1', '-noout', '-out', KEY]);
  const subject = ['-subj', '/CN=drill', '-addext', `subjectAltName=IP:${NODE_ADDRESS}`];
  await outputOf(['openssl', 'req', '-x509', '-key', KEY, '-out', CERTIFICATE, ...subject]);
}

function startComponent(name: Component): void {
  startDaemon(name, COMMANDS[name]);
}

function startDaemon(name: string, [program, ...args]: readonly string[]): void {
  const log = openSync(`${COMPONENT_LOGS}/${name}.log`, 'a');
  // Go then collects garbage less often, which leaves more CPU to the pods.
  const env = { ...process.env, GOGC: '300' };
  const child = spawn(program, args, { detached: true, env, stdio: ['ignore', log, log] });
  child.unref();
  closeSync(log);
  writeFileSync(`${STATE}/${name}.pid`, String(child.pid));
}
