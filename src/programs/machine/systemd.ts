/**
 * `slotcache node install`: makes a service of systemd from the flags and the units that the package ships.
 *
 * It first checks all that a start would check, and that the user of the service can run the program and read the secret.
 * It is safe to repeat, with other flags too, and restarts the service then. It succeeds only if the machine answers.
 */
import { spawnSync } from 'node:child_process';
import {
  chmodSync,
  chownSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  realpathSync,
  renameSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { Agent } from 'node:https';
import { isIPv6 } from 'node:net';
import { dirname, isAbsolute, join } from 'node:path';
import { realTimers, sleep, type CommandLine } from '../../base';
import { shellWord } from '../../parts/documents';
import { httpRequest } from '../../net';
import { SERVICE_SETTINGS } from '../ctl/machine-login';
import { admit, firstKeysOf } from './admission';
import { Cards } from './cards';
import { tlsOf } from './credentials';
import { lineText, refuse, type MachineOptions } from './settings';
import { checkPorts, examineSite, type Site } from './site';

const USER = 'slotcache';
const SERVICE = 'slotcache.service';
const DAEMONS_SERVICE = 'slotcache-daemons.service';
const UNITS = '/etc/systemd/system';
const START_MS_MAX = 120_000;
const ANSWER_MS_MAX = 3000;
const LOOK_EVERY_MS = 500;
/** A machine serves its card a moment before it opens its directory, which may still fail. */
const ANSWERS_MIN = 3;
const OWN_FILE =
  /^(lost\+found|nodes|(machine\.json|cachectl\.json|password|recover|authorities\.pem)(\.new)?|former-.+|slotcache\.lock.*)$/;
const OTHERS_MAY_ENTER = 0o001;

export async function installService(commandLine: CommandLine, options: MachineOptions): Promise<void> {
  if (commandLine.file !== null || commandLine.readStdin)
    refuse(`install takes only flags, and writes them to ${SERVICE_SETTINGS}`);
  if (process.getuid?.() !== 0) refuse('install must be run as root');
  if (spawnSync('systemctl', ['--version']).status !== 0)
    refuse("this machine has no systemd; run the line without 'install'");
  const program = realpathSync(process.argv[1]);
  const { dir, 'secret-file': secretFile } = options;
  for (const path of [process.execPath, program, secretFile, dir, SERVICE_SETTINGS]) checkReachable(path);
  const site = await examineSite(options);
  checkOnlyOwnFiles(options);
  if (!existsSync(join(UNITS, SERVICE))) await checkPorts(site);
  await checkPeers(site);

  if (spawnSync('id', [USER]).status !== 0) run('useradd', '--system', '--user-group', '--no-create-home', USER);
  const group = Number(run('id', '-g', USER));
  for (const path of site.files) {
    if (spawnSync('runuser', ['-u', USER, '--', 'test', '-r', path]).status === 1)
      refuse(
        `the user ${USER} cannot read ${path}. Run 'chgrp ${USER} ${shellWord(path)}; chmod g+r ${shellWord(path)}', and check its folders`,
      );
  }
  const backups = [options['backup-destination']].filter((path) => isAbsolute(path));
  for (const path of backups) {
    if (spawnSync('runuser', ['-u', USER, '--', 'test', '-d', path, '-a', '-w', path]).status === 1)
      refuse(
        `the user ${USER} cannot write to ${path}. Mount that directory, and run 'chown ${USER} ${shellWord(path)}'`,
      );
  }
  // The umask of root must not keep the service out of the new folders.
  process.umask(0o022);
  mkdirSync(dir, { recursive: true });
  chmodSync(dir, 0o700);
  run('chown', '-R', `${USER}:`, dir);
  mkdirSync(dirname(SERVICE_SETTINGS), { recursive: true });
  const flags = commandLine.assignments.filter(([name]) => !/^(dir|secret-file)$/i.test(name));
  const lines = [['dir', [dir]] as const, ['secret-file', [secretFile]] as const, ...flags];
  const settings = lines.map(([name, words]) => lineText([name, ...words])).join('');
  // The operator may have edited the file.
  if (existsSync(SERVICE_SETTINGS) && readFileSync(SERVICE_SETTINGS, 'utf8') !== settings) {
    renameSync(SERVICE_SETTINGS, `${SERVICE_SETTINGS}.former`);
    console.log(`These flags replace all former settings, which are now in ${SERVICE_SETTINGS}.former.`);
  }
  writeFileSync(SERVICE_SETTINGS, settings, { mode: 0o640 });
  for (const path of [SERVICE_SETTINGS, secretFile]) {
    chownSync(path, 0, group);
    chmodSync(path, 0o640);
  }
  // With a hyphen, the service also starts while that path is missing.
  writeUnit(SERVICE, program, [SERVICE_SETTINGS], [dir, ...backups.map((path) => `-${path}`)]);
  writeUnit(DAEMONS_SERVICE, program, ['stop-daemons', dir], [dir]);
  run('systemctl', 'daemon-reload');
  run('systemctl', 'enable', SERVICE);
  run('systemctl', 'restart', SERVICE);
  await awaitService(site);
  console.log(
    `${SERVICE} runs as the user ${USER}, who may now read ${secretFile}. Its settings are in ${SERVICE_SETTINGS}.`,
  );
  console.log("When all peers run, 'slotcache url' prints the URL for applications.");
}

function writeUnit(name: string, program: string, words: readonly string[], writable: readonly string[]): void {
  const command = [process.execPath, program, 'node', ...words].map((word) => quoted(word).replaceAll('$', '$$$$'));
  const unit = readFileSync(join(dirname(program), '../../deploy/systemd', name), 'utf8')
    .replace(/(?<=^Exec\w+=).*/m, () => command.join(' '))
    .replace(/(?<=^ReadWritePaths=).*/m, () => writable.map(quoted).join(' '));
  writeFileSync(join(UNITS, name), unit);
}

/** For systemd, a start has succeeded as soon as Node is executed. @throws CacheError (rejects) with the log of the run */
export async function awaitService(site: Site, ask = run): Promise<void> {
  const property = (name: string): string => ask('systemctl', 'show', '--value', '-p', name, SERVICE).trim();
  const invocation = property('InvocationID');
  const deadlineMs = performance.now() + START_MS_MAX;
  for (let answers = 0; answers < ANSWERS_MIN;) {
    await sleep(realTimers, LOOK_EVERY_MS);
    if (await servesCard(site)) answers++;
    const hasEnded = property('MainPID') === '0' || property('InvocationID') !== invocation;
    if (!hasEnded && performance.now() < deadlineMs) continue;
    const what = hasEnded ? 'has ended at its start' : `does not answer at port ${site.ports.card}`;
    // The first field marks the lines of the service, and the second those of systemd about it.
    const matches = [`_SYSTEMD_INVOCATION_ID=${invocation}`, '+', `INVOCATION_ID=${invocation}`];
    const log = ask('journalctl', '--output=cat', '--lines=30', ...matches).trim();
    refuse(`${SERVICE} is installed, but ${what}. It keeps trying until 'systemctl stop slotcache'. Its log:\n${log}`);
  }
}

/** Any answer with a certificate of the secret counts. The local address works behind address translation too. */
async function servesCard(site: Site): Promise<boolean> {
  const host = isIPv6(site.localAddress) ? `[${site.localAddress}]` : site.localAddress;
  const answer = await httpRequest(new URL(`https://${host}:${site.ports.card}`), {
    agent: new Agent({ checkServerIdentity: () => undefined }),
    ca: tlsOf(firstKeysOf(site), []).authorities,
    signal: AbortSignal.timeout(ANSWER_MS_MAX),
    bytesMax: 0,
  }).catch(() => null);
  return answer !== null;
}

/** Home directories, in which version managers keep Node too, are usually closed to other users. */
function checkReachable(path: string): void {
  const ownGroup = Number(spawnSync('id', ['-g', USER], { encoding: 'utf8' }).stdout || NaN);
  for (let folder = dirname(path); folder !== dirname(folder); folder = dirname(folder)) {
    const status = statSync(folder, { throwIfNoEntry: false });
    if (status !== undefined && (status.mode & OTHERS_MAY_ENTER) === 0 && status.gid !== ownGroup)
      refuse(`the service cannot use ${path}, because only its owner may enter ${folder}. Put it elsewhere`);
  }
}

/** The whole directory is given to the user of the service, which must not happen to one such as /var/lib. */
function checkOnlyOwnFiles({ dir, 'secret-file': secretFile }: MachineOptions): void {
  const names = existsSync(dir) ? readdirSync(dir) : [];
  const foreign = names.find((name) => !OWN_FILE.test(name) && join(dir, name) !== secretFile);
  if (foreign !== undefined) refuse(`'${dir}' has '${foreign}'. Give the service a --dir of its own`);
}

async function checkPeers(site: Site): Promise<void> {
  const cards = new Cards(site.host, site.ports.card, firstKeysOf(site));
  const found = await cards.read(site.options.peers);
  const known = await cards.withVersions(found.cards);
  cards.close();
  // The service may be running, and then the others take this process for its twin. A clone is refused when it starts.
  const others = known.map((card) => ({ ...card, seesTwin: false }));
  admit(site, others, found.missing);
}

function quoted(word: string): string {
  return /^[\w./-]+$/.test(word) ? word : JSON.stringify(word).replaceAll('%', '%%');
}

function run(program: string, ...args: string[]): string {
  const { error, status, stderr, stdout } = spawnSync(program, args, { encoding: 'utf8' });
  if (status !== 0) refuse(`'${[program, ...args].join(' ')}' has failed: ${error?.message ?? stderr.trim()}`);
  return stdout;
}
