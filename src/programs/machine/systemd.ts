/**
 * `slotcache node install`: makes a service of systemd from the flags and the unit that the package ships.
 *
 * It first checks all that a start would check, and that the user of the service can run the program and read the secret.
 * It is safe to repeat, with other flags too, and restarts the service then.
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
import { dirname, join } from 'node:path';
import type { CommandLine } from '../../base';
import { SERVICE_SETTINGS } from '../ctl/machine-login';
import { admit, firstKeysOf } from './admission';
import { Cards } from './cards';
import { lineText, refuse, type MachineOptions } from './settings';
import { checkPorts, examineSite, type Site } from './site';

const USER = 'slotcache';
const SERVICE = 'slotcache.service';
const UNIT_PATH = `/etc/systemd/system/${SERVICE}`;
const OWN_FILE =
  /^(lost\+found|nodes|(machine\.json|cachectl\.json|password|recover|authorities\.pem)(\.new)?|former-.+|slotcache\.lock\..+)$/;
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
  if (!existsSync(UNIT_PATH)) await checkPorts(site);
  await checkPeers(site);

  if (spawnSync('id', [USER]).status !== 0) run('useradd', '--system', '--user-group', '--no-create-home', USER);
  const group = Number(run('id', '-g', USER));
  for (const path of site.files) {
    if (spawnSync('runuser', ['-u', USER, '--', 'test', '-r', path]).status === 1)
      refuse(
        `the user ${USER} cannot read ${path}. Run 'chgrp ${USER} ${path}; chmod g+r ${path}', and check its folders`,
      );
  }
  mkdirSync(dir, { recursive: true });
  chmodSync(dir, 0o700);
  run('chown', '-R', `${USER}:`, dir);
  // The umask of root must not keep the service out.
  if (mkdirSync(dirname(SERVICE_SETTINGS), { recursive: true }) !== undefined)
    chmodSync(dirname(SERVICE_SETTINGS), 0o755);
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
  const shipped = readFileSync(join(dirname(program), '../../deploy/systemd', SERVICE), 'utf8');
  const command = [process.execPath, program, 'node', SERVICE_SETTINGS].map((word) =>
    quoted(word).replaceAll('$', '$$$$'),
  );
  const unit = shipped
    .replace(/^ExecStart=.*/m, () => `ExecStart=${command.join(' ')}`)
    .replace(/^ReadWritePaths=.*/m, () => `ReadWritePaths=${quoted(dir)}`);
  writeFileSync(UNIT_PATH, unit);
  run('systemctl', 'daemon-reload');
  run('systemctl', 'enable', SERVICE);
  run('systemctl', 'restart', SERVICE);
  console.log(
    `${SERVICE} runs as the user ${USER}, who may now read ${secretFile}. Its settings are in ${SERVICE_SETTINGS}.`,
  );
  console.log("When all peers run, 'cachectl url' prints the URL for applications.");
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
  cards.close();
  admit(site, found.cards, found.missing);
}

function quoted(word: string): string {
  return /^[\w./-]+$/.test(word) ? word : JSON.stringify(word).replaceAll('%', '%%');
}

function run(program: string, ...args: string[]): string {
  const { error, status, stderr, stdout } = spawnSync(program, args, { encoding: 'utf8' });
  if (status !== 0) refuse(`'${[program, ...args].join(' ')}' has failed: ${error?.message ?? stderr.trim()}`);
  return stdout;
}
