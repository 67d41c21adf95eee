/**
 * Replay: the phases of a failover on one time axis, with a cursor that can be played or moved.
 */
import { useEffect, useState } from 'preact/hooks';
import type { Failover } from '../../../src/platform/admin';
import { countText } from '../../../src/parts/documents';
import { capitalized } from '../../core/words';
import { percent } from '../../parts/meters';

/** Every failover is played in this time, because most are too short to watch. */
const PLAY_MS = 8000;
const FRAME_MS = 40;

export function Replay({ failover: { phases, totalMs } }: { failover: Failover }) {
  const [atMs, setAtMs] = useState(totalMs);
  const [isPlaying, setPlaying] = useState(false);
  useEffect(() => {
    if (!isPlaying) return;
    if (atMs >= totalMs) return setPlaying(false);
    const timer = setTimeout(() => setAtMs(Math.min(totalMs, atMs + (totalMs * FRAME_MS) / PLAY_MS)), FRAME_MS);
    return () => clearTimeout(timer);
  }, [isPlaying, atMs]);
  const play = (): void => {
    if (!isPlaying && atMs >= totalMs) setAtMs(0);
    setPlaying(!isPlaying);
  };
  const current = phases.find(({ endMs }) => atMs < endMs);
  const place = (ms: number): string => percent(ms / totalMs);
  const caption = current === undefined ? 'The failover has ended.' : `${capitalized(current.name)}: ${current.text}`;
  return (
    <div class="replay">
      <div>
        <button type="button" class="button primary" onClick={play}>
          {isPlaying ? 'Pause' : 'Replay'}
        </button>
      </div>
      <p>
        <b>{countText(Math.round(atMs))} ms</b> {caption}
      </p>
      {phases.map((phase) => (
        <>
          <span class={phase === current ? 'current' : ''}>
            {capitalized(phase.name)} <span class="muted optional">{phase.actor}</span>
          </span>
          <div class="lane" aria-hidden="true">
            <i
              class={atMs >= phase.startMs ? 'begun' : ''}
              style={{ left: place(phase.startMs), width: place(phase.endMs - phase.startMs) }}
            />
            <span
              style={
                phase.endMs < 0.8 * totalMs
                  ? { left: place(phase.endMs) }
                  : phase.startMs > 0.2 * totalMs
                    ? { right: place(totalMs - phase.startMs) }
                    : { left: place(phase.startMs) }
              }
            >
              {countText(phase.endMs - phase.startMs)} ms
            </span>
            <u style={{ left: place(atMs) }} />
          </div>
        </>
      ))}
      <label for="replay-time" class="muted">
        0 to {countText(totalMs)} ms
      </label>
      <input
        id="replay-time"
        type="range"
        min={0}
        max={totalMs}
        step="any"
        value={atMs}
        aria-valuetext={`${Math.round(atMs)} ms. ${caption}`}
        onInput={(event) => setAtMs(Number(event.currentTarget.value))}
      />
    </div>
  );
}
