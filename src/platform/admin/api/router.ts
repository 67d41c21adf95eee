/**
 * Router: finds the handler of a request, and runs it after the checks of token, role and input. It knows no sockets.
 */
import { withoutCredentials } from '../../../base';
import { notFound, Problem } from '../../../operations';
import { hasRole, keyRightOf, type Account, type Accounts } from '../access/accounts';
import { Attempts } from '../access/attempts';
import type { Audit } from '../access/audit';
import { CLUSTERS } from '../clusters/records';
import { HOSTS } from '../hosts/records';
import type { Platform } from '../platform';
import { checked } from './inputs';
import type { Handler, Requester, Right } from './route';
import { ROUTES, type Handlers, type RouteName } from './routes';

export interface Request {
  readonly method: string;
  /** Still percent-encoded. */
  readonly path: string;
  readonly token: string;
  readonly from: string;
  /** The body, or the query of a GET. */
  readonly input: unknown;
}

const SECRET_FIELDS = ['password', 'oldPassword', 'token', 'key'];

export class Router {
  private readonly attempts: Attempts;

  constructor(
    private readonly platform: Platform,
    private readonly accounts: Accounts,
    private readonly audit: Audit,
    private readonly handlers: Handlers,
  ) {
    this.attempts = new Attempts(platform.world.clock);
  }

  /** Resolves with the answer. Rejects with a Problem if the request is refused. */
  async answer({ from, input: given, method, path, token }: Request): Promise<unknown> {
    const { agents, store } = this.platform;
    const [route, params] = findRoute(ROUTES, method, path);
    const { input: schema, role } = ROUTES[route];
    const handler = this.handlers[route] as Handler<Requester & { params: object; input: unknown }, unknown>;
    const { audited, run } = 'run' in handler ? handler : { audited: null, run: handler };
    const succeeded = role === 'anyone' ? this.attempts.begin(from) : null;
    const account = role === 'anyone' ? null : this.accounts.authenticate(token);
    const by = account?.name ?? '';
    let input: unknown = null;
    const record = (outcome: string): void => {
      if (method === 'GET' && audited === null) return;
      const shown = input === null ? null : (audited ?? withoutSecrets)(input);
      this.audit.record({ by, from, request: `${method} ${path.slice(0, 300)}`, input: shown, outcome });
    };
    try {
      if (role !== 'anyone') requireRight(account!, role);
      if (schema !== null) input = checked<unknown>(schema, given);
      // Just after a start, every host would seem to be down.
      await agents.untilHeard(store.all(HOSTS).flatMap(({ address, name }) => (address === '' ? [] : [name])));
      record('requested');
      const answer = await run({ by, from, params, input, ...this.scopeOf(account) });
      succeeded?.();
      return answer;
    } catch (error) {
      record(`failed: ${withoutCredentials((error as Error).message)}`);
      throw error;
    }
  }

  private scopeOf(account: Account | null): Pick<Requester, 'sees' | 'cluster'> {
    const sees = (business: string): boolean =>
      account !== null && (account.businesses.length === 0 || account.businesses.includes(business));
    return {
      sees,
      cluster: (name) => {
        const cluster = this.platform.store.get(CLUSTERS, name);
        return cluster !== undefined && sees(cluster.spec.business) ? cluster : notFound('cluster', name);
      },
    };
  }
}

/** Returns the route of a request among these, and its parameters. @throws Problem not-found, invalid */
export function findRoute<Name extends RouteName>(
  routes: Record<Name, unknown>,
  method: string,
  path: string,
): [Name, Record<string, string>] {
  const parts = [`${method} `, ...path.split('/').slice(1)];
  for (const route of Object.keys(routes) as Name[]) {
    const pattern = route.split('/');
    if (pattern.length !== parts.length || pattern.some((each, i) => !each.startsWith('{') && each !== parts[i]))
      continue;
    const params = pattern.flatMap((each, i) => (each.startsWith('{') ? [[each.slice(1, -1), decode(parts[i])]] : []));
    return [route, Object.fromEntries(params) as Record<string, string>];
  }
  return notFound('operation', `${method} ${path.slice(0, 300)}`);
}

/** @throws Problem forbidden */
function requireRight(account: Account, right: Right): void {
  const { businesses, name, role } = account;
  if (right === 'read-keys' || right === 'write-keys') {
    const needed = right === 'read-keys' ? 'read' : 'write';
    if ([needed, 'write'].includes(keyRightOf(account))) return;
    const hints = [`slotcache accounts set ${[name, role, ...businesses].join(' ')} --keys ${needed}`];
    throw new Problem('forbidden', `this needs the right to ${needed} keys, which an admin can give`, { hints });
  }
  if (!hasRole(account, right)) throw new Problem('forbidden', `this needs the role ${right}; ${name} is ${role}`);
}

function decode(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    throw new Problem('invalid', 'the path has a malformed escape');
  }
}

function withoutSecrets(input: unknown): unknown {
  return Object.fromEntries(Object.entries(input as object).filter(([name]) => !SECRET_FIELDS.includes(name)));
}
