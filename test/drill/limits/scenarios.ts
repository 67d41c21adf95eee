import { MEMORY_SCENARIOS } from './memory';
import { MIXED } from './mixed';
import { NEIGHBOUR_SCENARIOS } from './neighbours';
import { READ_SCENARIOS } from './reads';
import type { Scenario } from './stage';

export const LIMIT_SCENARIOS: Record<string, Scenario> = {
  ...MEMORY_SCENARIOS,
  ...READ_SCENARIOS,
  ...NEIGHBOUR_SCENARIOS,
  mixed: MIXED,
};
