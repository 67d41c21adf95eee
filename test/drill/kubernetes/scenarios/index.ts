import type { Scenario } from '../kubernetes';

export const SCENARIOS: Readonly<Record<string, { readonly run: Scenario; readonly does: string }>> = {};
