/**
 * The table of all kinds of steps.
 *
 * A kind of step has its fields in plans/plan.ts, and its handler in the file of its subject here; a kind without a
 * handler does not compile. Handlers reach agents and config servers through context.ts, which also has their rules.
 */
import { IMPORT_STEPS } from '../../imports/steps';
import { CREDENTIAL_STEPS } from '../../credentials/steps';
import type { Step, StepFields } from '../../plans/plan';
import type { Reversibility } from '../machine';
import { BACKUP_STEPS } from './backups';
import { CERTIFICATE_STEPS } from './certificates';
import type { StepHandler, StepHandlers } from './context';
import { MEMBERSHIP_STEPS } from './membership';
import { PROCESS_STEPS } from './processes';
import { SETTING_STEPS } from './settings';
import { SLOT_STEPS } from './slots';
import { TRAFFIC_STEPS } from './traffic';

const STEPS: StepHandlers<keyof StepFields> = {
  ...PROCESS_STEPS,
  ...SETTING_STEPS,
  ...MEMBERSHIP_STEPS,
  ...SLOT_STEPS,
  ...TRAFFIC_STEPS,
  ...BACKUP_STEPS,
  ...CREDENTIAL_STEPS,
  ...IMPORT_STEPS,
  ...CERTIFICATE_STEPS,
};

export function handlerOf({ does }: Step): StepHandler<keyof StepFields> {
  return STEPS[does];
}

export function reversibilityOf(step: Step): Reversibility {
  return handlerOf(step).reversibility ?? 'free';
}
