/**
 * Answers of the API that are not JSON or plain text.
 */
import type { ServerResponse } from 'node:http';
import { csvOf, htmlOf, type Document } from '../../../parts/documents';
import type { Format } from './routes';

/** An answer that writes its own response. */
export class RawAnswer {
  constructor(readonly send: (response: ServerResponse) => void) {}
}

/** Answers in the format that was asked for. `name` begins the file name, and has only letters, digits and hyphens. */
export function exported<Data>(
  format: Format,
  name: string,
  data: Data,
  documentOf: (data: Data) => Document,
): Data | RawAnswer {
  if (format === 'json') return data;
  const document = documentOf(data);
  if (format === 'document')
    return new RawAnswer((response) =>
      response.setHeader('content-type', 'application/json').end(JSON.stringify(document)),
    );
  const body = format === 'html' ? htmlOf(document) : csvOf(document);
  return new RawAnswer((response) => {
    response.setHeader('content-type', `text/${format}; charset=utf-8`);
    response.setHeader('content-disposition', `attachment; filename="${name}.${format}"`);
    response.end(body);
  });
}
