/**
 * Takes secrets out of the list of processes, which each user of the machine can read.
 */
import { withoutCredentials, type CommandLine, type Settings } from '../../base';

/** Replaces the arguments by a title that has `***` for each secret. Without one they stay, because supervisors compare them. */
export function hideSecretFlags(
  program: string,
  { assignments, file }: CommandLine,
  settings: Pick<Settings, 'canonicalName' | 'isSensitive'>,
): void {
  const given = assignments.map(([name, words]) => [`--${name}`, ...words].join(' '));
  const shown = assignments.map(([name, words], i) => {
    // A flag that is no setting may name one of another daemon, as in `--proxy dualwrite-password …`.
    const inner = settings.canonicalName(name) === null ? (words.at(0)?.split(/[= ]/)[0] ?? name) : name;
    return settings.isSensitive(name) || settings.isSensitive(inner) ? `--${name} ***` : withoutCredentials(given[i]);
  });
  if (shown.some((flag, i) => flag !== given[i])) process.title = [program, file ?? [], shown].flat().join(' ');
}
