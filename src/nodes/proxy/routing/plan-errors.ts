/**
 * The error reply for a command that the route has refused.
 */
import { stringOfBytes } from '../../../base';
import {
  INVALID_ARGUMENTS,
  replyName,
  unknownCommand,
  unknownSubcommand,
  wrongArity,
  type CommandArguments,
} from '../../../commands';
import type { Place } from '../../../parts/places';
import { JOB_QUEUE_RULES } from '../../../slots';
import { notSupported } from '../error-replies';
import * as plan from './route';

/** @param decision a result of `route.plan(args)` above LOCAL, except CROSS_SLOTS, which placement.ts judges */
export function reasonFor(decision: number, route: plan.Route, args: CommandArguments): string {
  switch (decision) {
    case plan.REFUSED:
      return notSupported(route.spec.name, route.reason);
    case plan.INVALID_ARGUMENTS:
      return INVALID_ARGUMENTS;
    case plan.WRONG_ARITY:
      return wrongArity(replyName(route.spec));
    case plan.UNKNOWN_SUBCOMMAND:
      return unknownSubcommand(args, route.spec.name);
    default:
      return unknownCommand(args);
  }
}

/** The users of a job queue did not choose the names of its keys. */
export function slotRuleHintFor({ args: { buffer, ends, starts }, at }: Place): string {
  const rule = JOB_QUEUE_RULES.find(
    (each) => stringOfBytes(buffer, starts[at], Math.min(ends[at], starts[at] + each.length - 2)) === each.slice(0, -2),
  );
  return rule === undefined
    ? ''
    : `; give the queue the prefix '{${rule.slice(0, -3)}}', or the cluster the slot rule ${rule}`;
}
