/**
 * Carries out a Dockerfile, because no builder runs without a registry and privileges. It knows only the plain forms of
 * the instructions, and fails on an unknown one. RUN has no network, so npm takes its packages from a cache.
 */
import { cpSync, mkdirSync, readFileSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { NPM_CACHE } from './layout';
import { outputOf } from './programs';

export interface Image {
  /** The folder with the files of the image. */
  readonly root: string;
  /** The fields have the names of the OCI image specification. */
  readonly config: { Env: string[]; User?: string; WorkingDir?: string; Entrypoint?: string[]; Cmd?: string[] };
}

interface Build {
  readonly context: string;
  readonly registry: string;
}

type Instruction = (text: string, image: Image, build: Build) => unknown;

/** Kubernetes takes no notice of these. */
const IGNORED = ['EXPOSE', 'HEALTHCHECK', 'LABEL', 'VOLUME'];

const INSTRUCTIONS: Readonly<Record<string, Instruction>> = {
  COPY: copy,
  RUN: run,
  ENV: (text, { config }) => config.Env.push(...text.split(/\s+/)),
  USER: (text, { config }) => (config.User = text),
  CMD: (text, { config }) => (config.Cmd = JSON.parse(text)),
  ENTRYPOINT: (text, { config }) => (config.Entrypoint = JSON.parse(text)),
  WORKDIR(text, { root, config }) {
    config.WorkingDir = text;
    mkdirSync(root + text, { recursive: true });
  },
};

/** @param newBase makes the image with which the build begins, whatever FROM names */
export async function buildDockerfile(
  context: string,
  registry: string,
  newBase: () => Promise<Image>,
): Promise<Image> {
  const source = readFileSync(`${context}/Dockerfile`, 'utf8')
    .replace(/^\s*#.*\n/gm, '')
    .replaceAll('\\\n', '');
  const build: Build = { context, registry };
  let image: Image | null = null;
  for (const [line, name, text] of source.matchAll(/^(\S+) +(.*)$/gm)) {
    if (name === 'FROM') {
      image = await newBase();
    } else if (image !== null && !IGNORED.includes(name)) {
      if (!(name in INSTRUCTIONS)) throw new Error(`the drill cannot carry out: ${line}`);
      await INSTRUCTIONS[name](text, image, build);
    }
  }
  if (image === null) throw new Error('the Dockerfile has no FROM');
  return image;
}

async function copy(text: string, { root, config }: Image, { context }: Build): Promise<void> {
  const [, pattern, path] = /^(\S+) (\S+)$/.exec(text) ?? [];
  if (path === undefined) throw new Error(`the drill cannot carry out: COPY ${text}`);
  const target = root + resolve(config.WorkingDir ?? '/', path);
  mkdirSync(path.endsWith('/') ? target : dirname(target), { recursive: true });
  // Of a folder, only the content is copied.
  const script = 'for each in ./$0; do [ -d $each ] && each=$each/.; cp -a $each $1; done';
  await outputOf(['sh', '-ec', script, pattern, target], { cwd: context });
}

async function run(text: string, { root, config }: Image, { registry }: Build): Promise<void> {
  cpSync(NPM_CACHE, root + (/--cache[ =](\S+)/.exec(text)?.[1] ?? '/root/.npm'), { recursive: true });
  const mounts = 'mount --rbind /dev "$0/dev"; mount --rbind /proc "$0/proc"; exec "$@"';
  const variables = ['HOME=/root', 'npm_config_offline=true', `npm_config_registry=${registry}`, ...config.Env];
  const entering = ['unshare', '--mount', 'sh', '-ec', mounts, root, 'chroot', `--userspec=${config.User ?? 0}`, root];
  await outputOf([...entering, 'env', '-i', `--chdir=${config.WorkingDir ?? '/'}`, ...variables, 'sh', '-c', text]);
}
