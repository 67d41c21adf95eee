/**
 * Reads the reports of data nodes about moves. Each function returns a text if there is no valid report.
 */
import type * as v from 'valibot';
import { CacheError, readJson } from '../../../base';
import { EXPORT_REPORT, LEFTOVERS_REPORT, STRAYS_REPORT } from '../../../parts/views';
import { printable } from '../api/config-reply';
import type { LinkReply } from '../control-host';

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
