/**
 * States. Each has a colour, a shape and a word, so that none depends on colour alone.
 */
import type { ComponentChildren } from 'preact';
import type { Band, Score } from '../../src/platform/admin';
import { capitalized } from '../core/words';

export type Tone = 'good' | 'warning' | 'critical' | 'active' | 'unknown' | 'draining' | 'waiting';

const STATES: Readonly<Record<Tone, string>> = {
  good: 'healthy,ready,succeeded,done,passed,up,resolved',
  warning:
    'degraded,unsupervised,watch,risk,warning,suspect,rolling-back,rolled-back,undoing,inconclusive,interrupted,stalled,not in sync,restarting,stopped',
  critical: 'critical,failing,failed,lost,down,crashloop,missing',
  active: 'running,info,starting',
  draining: 'cordoned,draining,retiring,paused',
  waiting: 'pending,queued,joining,waiting',
  unknown: '',
};
const TONES = new Map(
  Object.entries(STATES).flatMap(([tone, words]) => words.split(',').map((word) => [word, tone as Tone])),
);

export function Status({ children, tone }: { tone: Tone; children: ComponentChildren }) {
  return <span class={`status ${tone}`}>{children}</span>;
}

export function toneOf(state: string): Tone {
  return TONES.get(state) ?? 'unknown';
}

/** A state as the API names it. */
export function State({ of }: { of: string }) {
  return <Status tone={toneOf(of)}>{capitalized(of.replaceAll('-', ' '))}</Status>;
}

export const BAND_NAMES: Readonly<Record<Band, string>> = {
  healthy: 'Healthy',
  watch: 'Watch',
  risk: 'At risk',
  critical: 'Critical',
  unknown: 'No score',
};

export function ScoreStatus({ of }: { of: Score | undefined }) {
  const band = of?.band ?? 'unknown';
  return (
    <Status tone={toneOf(band)}>
      {BAND_NAMES[band]}
      {of?.score != null && `, ${Math.round(of.score)}`}
    </Status>
  );
}
