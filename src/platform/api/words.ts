/**
 * The words that each verb sends to the config servers, from cachectl and from the console. Only the notation is
 * translated here. The config server decides what the words mean and whether they are valid.
 */
type Words = (args: readonly string[], options: Readonly<Record<string, string | boolean | undefined>>) => string[];

/** The arguments follow the name of the command. Then `--to x` becomes `TO x`, and `--force` becomes `FORCE`. */
function command(name: string, ...optionNames: string[]): Words {
  return (args, options) => {
    const given = optionNames.flatMap((option) => {
      const value = options[option];
      return typeof value === 'string' ? [option.toUpperCase(), value] : value === true ? [option.toUpperCase()] : [];
    });
    return [...name.split(' '), ...args, ...given];
  };
}

const EXTERNAL_OPTIONS = ['feed', 'skipUnknownKeys', 'masterName'];

export const CONTROL_WORDS = {
  status: command('STATUS'),
  check: command('STATUS'),
  top: command('TOP'),
  clients: () => [],
  tenants: () => [],
  console: () => [],
  'groups list': command('GROUP LIST'),
  'groups create': command('GROUP CREATE'),
  'groups delete': command('GROUP DELETE'),
  'groups add': ([group, address], options) =>
    command(
      'GROUP ADD',
      'zone',
      'role',
      'engine',
      'force',
      'nocheck',
    )([group, ...splitAddress(address)], { ...options, nocheck: options['check'] === false }),
  'groups remove': command('GROUP REMOVE'),
  'groups switch': command('GROUP SWITCH', 'to', 'force'),
  'groups failover': command('GROUP FAILOVER', 'to', 'force'),
  'slots list': command('SLOTS LIST'),
  'slots assign': command('SLOTS ASSIGN', 'force'),
  'slots spread': command('SLOTS SPREAD', 'force'),
  'slots rules': command('SLOTS RULES', 'exact'),
  'slots set-rules': command('SLOTS SET-RULES', 'force', 'exact'),
  'databases list': command('DATABASES LIST'),
  'databases set': command('DATABASES SET', 'group'),
  'databases move': command('DATABASES MOVE', 'via', 'clear'),
  'databases divide': command('DATABASES DIVIDE'),
  'databases forget': command('DATABASES FORGET'),
  'common list': command('COMMON LIST'),
  'common unset': command('COMMON UNSET'),
  'users list': command('USER LIST'),
  'users usage': command('LOAD'),
  'users set': command('USER SET', 'force'),
  'users delete': command('USER DELETE'),
  'dualwrite show': command('DUALWRITE SHOW'),
  'dualwrite start': command('DUALWRITE START', 'from', 'to', 'force', ...EXTERNAL_OPTIONS),
  'dualwrite verify': command('DUALWRITE VERIFY'),
  'dualwrite set-mode': command('DUALWRITE SET-MODE', 'force'),
  'dualwrite stop': command('DUALWRITE STOP', 'force'),
  'machines list': command('MACHINE LIST'),
  // These have several steps, of which this is the first.
  'machines ok-to-stop': () => ['MACHINE', 'LIST'],
  'machines add': () => ['MACHINE', 'LIST'],
  'machines drain': () => ['MACHINE', 'LIST'],
  'machines remove': () => ['MACHINE', 'LIST'],
  'machines keep': () => ['STATUS'],
  'machines recover': () => ['STATUS'],
  'nodes list': command('NODE LIST'),
  'nodes admit': command('NODE ADMIT'),
  'nodes accept': command('NODE ACCEPT', 'force'),
  'proxies list': command('PROXY LIST'),
  'proxies remove': command('PROXY DEREGISTER'),
  'failover list': command('FAILOVER LIST'),
  'failover reports': command('FAILOVER REPORTS'),
  'failover pause': command('FAILOVER PAUSE'),
  'failover resume': command('FAILOVER RESUME'),
  events: command('EVENTS'),
  'settings get': () => ['SETTINGS'],
  'settings set': command('SET'),
  'configs list': command('CONFIG LIST'),
  'configs add': command('CONFIG ADD', 'zone'),
  'configs remove': command('CONFIG REMOVE'),
  'configs leader': command('CONFIG LEADER'),
  'configs recover': command('CLUSTER RECOVER', 'id', 'force'),
  view: command('VIEW GET'),
  'slots move': command('SLOTS MOVE', 'via', 'clear'),
  rebalance: command('REBALANCE PLAN', 'by', 'groups'),
  shape: command('SHAPE GET'),
  'groups drain': command('GROUP DRAIN', 'via', 'clear'),
  'groups weight': command('GROUP WEIGHT'),
  'moves list': command('MOVE LIST'),
  'moves wait': command('MOVE LIST'),
  'moves reports': command('MOVE REPORTS'),
  'moves pause': command('MOVE PAUSE', 'now'),
  'moves resume': command('MOVE RESUME'),
  'moves cancel': command('MOVE CANCEL'),
  'strays list': command('STRAYS LIST'),
  'strays move': command('STRAYS MOVE', 'keep'),
  import: command('DUALWRITE START FROM', 'force', ...EXTERNAL_OPTIONS),
  raw: (words) => [...words],
} satisfies Record<string, Words>;

export type ControlVerb = keyof typeof CONTROL_WORDS;

/** The second step of `rebalance`. Its arguments are `basis` and `plan` of the first reply. */
export const rebalanceStart = command('REBALANCE START', 'via', 'clear');

/** What `import` sends in place of its start when it is repeated. */
export const dualWriteUpdate = command('DUALWRITE UPDATE', ...EXTERNAL_OPTIONS);

/**
 * Splits `host:port` and `[host]:port` into host and port. Any other text stays as it is; the config server
 * refuses it.
 */
function splitAddress(address: string): string[] {
  const parts = /^(?:\[(.+)\]|(.+)):([^:]*)$/.exec(address);
  return parts === null ? [address] : [parts[1] ?? parts[2], parts[3]];
}
