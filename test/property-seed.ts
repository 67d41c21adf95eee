/**
 * Gives all property tests a fixed seed, so that a commit passes or fails for the same reason on every machine.
 * `SEED=$RANDOM npm test` tries other cases.
 */
import * as fc from 'fast-check';

fc.configureGlobal({ seed: Number(process.env.SEED ?? 1) });
