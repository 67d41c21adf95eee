/**
 * Reads the reports of data nodes about moves. Each function returns a text if there is no valid report.
 */
import * as v from 'valibot';
import { CacheError, objectOf, readJson, type Parsed } from '../../../base';
import { parseSlots } from '../../../slots';
import { EXPORT_PHASES, type ExportReport, type LeftoversReport } from '../../../parts/views';
import { printable } from '../api/config-reply';
import type { LinkReply } from '../control-host';

/** Some of these numbers go into the log, where JSON would turn an infinite one into null. */
const COUNT = v.pipe(
  v.number(),
  v.transform((count) => Math.max(-1, Math.min(Number.MAX_SAFE_INTEGER, Math.round(count)))),
);
const SHOWN = v.pipe(v.string(), v.transform(printable));

const EXPORT_REPORT = objectOf<ExportReport>({
  phase: v.picklist(EXPORT_PHASES),
  keys: COUNT,
  keysTotal: COUNT,
  bytes: COUNT,
  lagBytes: COUNT,
  lagMs: COUNT,
  problem: SHOWN,
});

const LEFTOVERS_REPORT = objectOf<LeftoversReport>({
  // `parseSlots` throws the reason itself.
  cleared: v.pipe(
    v.string(),
    v.check((slots) => slots === '' || parseSlots(slots).length > 0),
  ),
  keys: COUNT,
  problem: SHOWN,
});

/** The stray keys of a group, and what the last request to move them has done. */
export type StraysReport = Parsed<typeof STRAYS_REPORT>;
const STRAYS_REPORT = v.object({
  keys: COUNT,
  slots: SHOWN,
  state: v.picklist<string[]>(['idle', 'moving']),
  moved: COUNT,
  conflicts: COUNT,
  problem: SHOWN,
});

export const readExportReport = readerOf(EXPORT_REPORT);
export const readLeftoversReport = readerOf(LEFTOVERS_REPORT);
export const readStraysReport = readerOf(STRAYS_REPORT);

function readerOf<Report>(schema: v.GenericSchema<unknown, Report>): (reply: LinkReply | Error) => Report | string {
  return (reply) => {
    if (reply instanceof Error) return printable(reply.message);
    try {
      return readJson(schema, String(reply), 'its report');
    } catch (error) {
      if (error instanceof CacheError) return error.message;
      throw error;
    }
  };
}
