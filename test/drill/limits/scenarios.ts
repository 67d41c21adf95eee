import { MEMORY_SCENARIOS } from './memory';
import { MIXED } from './mixed';
import { NEIGHBOUR_SCENARIOS } from './neighbours';
import type { Scenario } from './stage';

export const LIMIT_SCENARIOS: Record<string, Scenario> = { ...MEMORY_SCENARIOS, ...NEIGHBOUR_SCENARIOS, mixed: MIXED };
