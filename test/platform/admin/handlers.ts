import type { AnswerOf, RouteName } from '../../../src/platform/admin';
import { checked } from '../../../src/platform/admin/api/inputs';
import { ROUTES, type Handlers } from '../../../src/platform/admin/api/routes';

/** Calls a handler without the router. The input is checked; of the rest of the call, a test gives what it needs. */
export function handle<Name extends RouteName>(handlers: Partial<Handlers>, route: Name, given: object, call: object) {
  const { input } = ROUTES[route as keyof typeof ROUTES];
  const handler: object = handlers[route]!;
  const run = ('run' in handler ? handler.run : handler) as (call: object) => AnswerOf<Name>;
  return run({ ...call, input: input && checked<unknown>(input, given) });
}
