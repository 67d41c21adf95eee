/**
 * The survey before a move: what the external server is and has, and whether the move can work. It changes nothing.
 *
 * cachectl makes it to show it. The mirror makes it again at each start (../check.ts), because a start may come from the
 * console, and because only the mirror may have a route or a password for that server.
 */
import type { World } from '../../../base';
import { commands } from '../../../commands';
import { printable } from '../../../parts/documents';
import type { Endpoint } from '../../../parts/external';
import type { FeedName } from '../../../slots';
import { probeFeeds } from '../feeds/probe';
import type { CompressionEstimate } from './compression-estimate';
import {
  commandsOf,
  compresses,
  databasesOf,
  estimateOf,
  isLacking,
  moduleTypesOf,
  RULES,
  type Judgement,
  type Move,
} from './findings';
import { Inspection, keysIn, type ExternalFacts, type ServerFacts } from './inspection';

const TEXT_CHARS_MAX = 700;
const SEARCH_MS = 4000;
const NO_QUESTIONS = { databases: [], commands: [], types: [], sampleMsOf: () => 0, compressedShare: 0 };

export interface Finding extends Judgement {
  readonly subject: keyof typeof RULES | 'access' | 'feed';
}

/** `info` is empty for a master that has not answered. */
export interface PlannedMove extends Omit<Move, 'ours' | 'theirs'> {
  readonly masters: readonly Omit<Move['ours'][number], 'keys'>[];
  /** How long the types of the source's keys may be read. */
  readonly sampleMs: number;
  /** Whether the gain of compression is estimated even if this cluster does not compress. */
  readonly estimatesCompression?: boolean;
}

/** Rejects if a master of the external server cannot be asked. */
export async function surveyMove(world: World, endpoint: Endpoint, plan: PlannedMove): Promise<Finding[]> {
  const ours = plan.masters.map((master) => ({ ...master, keys: keysIn(master.info) }));
  const hasKeys = (name: string): boolean => Boolean(commands.byName(name)?.keyLayout.specs.length);
  // A command that this cluster lacks may have made a few keys of a type that it lacks.
  const sampleMsOf = (info: ServerFacts['info']): number =>
    Math.max(plan.sampleMs, !plan.skipsUnknownKeys && commandsOf([{ info }]).some(isLacking) ? SEARCH_MS : 0);
  const isEstimated = plan.estimatesCompression === true || compresses(ours);
  const questions =
    plan.external === 'source'
      ? { ...NO_QUESTIONS, sampleMsOf, compressedShare: isEstimated ? 1 / plan.topology.masters.length : 0 }
      : {
          ...NO_QUESTIONS,
          databases: databasesOf(ours),
          commands: commandsOf(ours).filter((name) => !name.includes('|') && hasKeys(name)),
          types: moduleTypesOf(ours),
        };
  const theirs = await Promise.all(
    plan.topology.masters.map((address) => new Inspection(world, endpoint, address).run(questions)),
  );
  const move = { ...plan, ours, theirs };
  return Object.entries(RULES).flatMap(([subject, rule]) =>
    Array.from(rule(move), (judgement) => findingOf(subject as keyof typeof RULES, judgement)),
  );
}

export async function surveyCompression(world: World, endpoint: Endpoint): Promise<CompressionEstimate | null> {
  const { masters } = await endpoint.discover();
  const questions = { ...NO_QUESTIONS, compressedShare: 1 / masters.length };
  return estimateOf(
    await Promise.all(masters.map((address) => new Inspection(world, endpoint, address).run(questions))),
  );
}

/** The masters of a Redis Cluster should have the same users and settings, so the first one stands for all. */
export async function surveySetup(
  world: World,
  endpoint: Endpoint,
): Promise<Pick<ExternalFacts, 'users' | 'settings'>> {
  const { masters } = await endpoint.discover();
  return new Inspection(world, endpoint, masters[0]).run(NO_QUESTIONS);
}

export async function surveyFeed(
  world: World,
  endpoint: Endpoint,
  plan: PlannedMove,
  wanted?: FeedName,
): Promise<Finding> {
  const probes = await probeFeeds(world, endpoint, plan.topology, wanted);
  const feed = probes.find(({ works }) => works)?.feed;
  const failed = probes.filter(({ works }) => !works);
  const reasons = failed.length === 0 ? '' : ` (${failed.map((each) => `${each.feed}: ${each.reason}`).join('; ')})`;
  if (feed === 'none') {
    const text = `none, so changes at ${plan.address} are not noticed`;
    return findingOf('feed', { level: 'warning', text, remedy: 'let nothing write there during the move' });
  }
  if (feed !== undefined) return findingOf('feed', { level: 'ok', text: `${feed} works${reasons}` });
  const remedies = [...failed.map(({ remedy }) => remedy).reverse(), 'stop all writes and copy with --feed none'];
  const isSource = plan.external === 'source';
  return findingOf('feed', {
    level: isSource ? 'obstacle' : 'warning',
    text: `no feed of changes works${isSource ? '' : ', so there is no way back'}${reasons}`,
    remedy: remedies.join('; or '),
  });
}

/** Parts of the texts come from the external server, and go to a terminal. */
export function findingOf(subject: Finding['subject'], { level, remedy, text }: Judgement): Finding {
  const shown = (each: string): string => printable(each.slice(0, TEXT_CHARS_MAX));
  return { subject, level, text: shown(text), ...(remedy && { remedy: shown(remedy) }) };
}

export function findingText({ remedy, text }: Finding): string {
  return remedy === undefined ? text : `${text.replace(/\.$/, '')}; ${remedy}`;
}
