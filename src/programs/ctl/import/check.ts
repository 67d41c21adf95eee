/**
 * Shows the survey of a move.
 */
import { isObstacle } from '../../../operations';
import { findingText, type Finding } from '../../../nodes/mirror';
import { EXIT, Failure } from '../failure';
import { aligned } from '../present';
import type { VerbContext } from '../verb';

export function surveyText(findings: readonly Finding[]): string {
  return aligned(
    findings.flatMap(({ level, remedy, subject, text }) => [
      [level, subject, text],
      ...(remedy === undefined ? [] : [['', '', `-> ${remedy}`]]),
    ]),
  );
}

/** The result of `--check`. */
export function showSurvey(context: VerbContext, findings: readonly Finding[]): void {
  const isPossible = !findings.some(isObstacle);
  context.show({ possible: isPossible, findings }, surveyText(findings));
  if (!isPossible) throw new Failure(EXIT.refused, 'the move cannot begin until the obstacles are removed');
  context.say('Nothing is in the way, and nothing was changed. To begin, repeat the command without --check.');
}

/** The obstacles come first, because a script may show only the first line of an error. */
export function refuseObstacles(context: VerbContext, findings: readonly Finding[]): void {
  if (!findings.some(isObstacle)) return;
  if (context.isJson) context.show({ possible: false, findings }, '');
  const rest = surveyText(findings.filter((finding) => !isObstacle(finding)));
  const lines = [
    ...findings.filter(isObstacle).map(findingText),
    `Nothing was changed.${rest && ` The check also found:\n${rest}`}`,
  ];
  throw new Failure(EXIT.refused, lines.join('\n'));
}
