#!/usr/bin/env node
/** cachectl: a second name of slotcache. */
export {};

await import('./slotcache');
