/**
 * Answers of the API that are not JSON or plain text.
 */
import type { ServerResponse } from 'node:http';
import * as v from 'valibot';
import { csvOf, htmlOf, type Document } from '../../documents';

/** An answer that writes its own response. */
export class RawAnswer {
  constructor(readonly send: (response: ServerResponse) => void) {}
}

/** `json`: the stored data. `document`: the facts and tables of the other two, as JSON. */
export const FORMAT = v.optional(
  v.picklist(['json', 'document', 'html', 'csv'], 'must be json, document, html or csv'),
  'json',
);

/** @param name of the file, without its ending; only letters, digits and hyphens */
export function exported<Data>(
  format: v.InferOutput<typeof FORMAT>,
  name: string,
  data: Data,
  documentOf: (data: Data) => Document,
): unknown {
  if (format === 'json') return data;
  const document = documentOf(data);
  if (format === 'document') return document;
  const body = format === 'html' ? htmlOf(document) : csvOf(document);
  return new RawAnswer((response) => {
    response.setHeader('content-type', `text/${format}; charset=utf-8`);
    response.setHeader('content-disposition', `attachment; filename="${name}.${format}"`);
    response.end(body);
  });
}
