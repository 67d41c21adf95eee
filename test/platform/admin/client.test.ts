import { expect, expectTypeOf, test } from 'vitest';
import type { HostDescription } from '../../../src/platform/admin';
import { api, inFormat, type ApiRequest } from '../../../src/platform/api';

test('arguments go into the path, and the others into the query or the body', () => {
  expect(api('PATCH /hosts/{host}', { host: 'a/b?', isCordoned: false, business: undefined })).toStrictEqual({
    method: 'PATCH',
    path: '/hosts/a%2Fb%3F',
    body: { isCordoned: false },
  });
  expect(api('GET /audit', { count: 3, by: 'a&b+' }).path).toBe('/audit?count=3&by=a%26b%2B');
  expect(inFormat(api('GET /reports/{id}', { id: '1' }), 'csv').path).toBe('/reports/1?format=csv');
});

test('a wrong request does not compile', () => {
  expectTypeOf(api('GET /hosts')).toEqualTypeOf<ApiRequest<HostDescription[]>>();
  // @ts-expect-error There is no such route.
  api('GET /host');
  // @ts-expect-error The parameter is missing.
  api('GET /hosts/{host}');
  // @ts-expect-error The field is unknown.
  api('POST /tasks', { plan: 'a', force: true });
  // @ts-expect-error The field has another type.
  api('PATCH /hosts/{host}', { host: 'a', isCordoned: 'yes' });
});
