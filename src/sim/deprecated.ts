/**
 * Names that this module exported earlier. They still work; use the new ones.
 */
import type { DiskOperation } from '../disk';

/** @deprecated Use `DiskOperation`. */
export type Deed = DiskOperation;
