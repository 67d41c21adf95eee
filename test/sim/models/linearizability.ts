/**
 * Linearizability: decides whether a history of operations is possible for a single register. It is, if there is an
 * order in which each operation takes effect at one moment between its call and its return and all answers are right
 * (Herlihy, Wing, TOPLAS 1990).
 *
 * The search is the one by Wing and Gong (J. Parallel Distrib. Comput. 1993), with Lowe's cache of configurations
 * that were already tried (Concurrency and Computation 2017). Calls and returns are in a doubly linked list, ordered
 * by time. A call that fits the state of the register is removed ("lifted") with its return, and the search starts
 * again from the front. If it reaches the return of an operation that is not lifted, it undoes the last lift.
 *
 * An operation with an unknown outcome returns after all others, with any answer. The cost grows with the number of
 * concurrent operations. Histories are therefore checked key by key, which is sufficient because linearizability is
 * local (a history is linearizable if the history of each key is). Few clients should use the same key at once.
 */

/**
 * One operation of a client on a register. All times are from one clock. Operations with equal times are in the order
 * of the list.
 */
export interface RegisterOperation {
  readonly does: 'read' | 'write' | 'cas';
  /**
   * For a write, or a cas that succeeded: the value written. For a read: the value returned, null if the register was
   * empty.
   */
  readonly value: number | null;
  /** For a cas: the value that the register must have. */
  readonly expected?: number | null;
  /** For a cas: whether the register had the expected value. */
  readonly found?: boolean;
  readonly calledAt: number;
  /**
   * Infinity if the outcome is unknown: the client does not know whether or when the operation took effect, or its
   * answer.
   */
  readonly returnedAt: number;
}

/** A call or a return in the list of operations that do not have a place in the order yet. */
interface Node {
  readonly operation: number;
  /** For a call, its return. Null for a return. */
  readonly match: Node | null;
  before: Node | null;
  after: Node | null;
}

/**
 * Whether the history of one register, which is empty at the beginning, is linearizable.
 *
 * Returns null if the search takes more than `stepsMax` steps. This can happen because an operation with an unknown
 * outcome is concurrent with every later operation.
 */
export function isLinearizable(history: readonly RegisterOperation[], stepsMax = Infinity): boolean | null {
  const head = listOf(history);
  const tried = new Set<string>();
  const done = new Uint32Array((history.length + 31) >> 5);
  const lifted: { readonly call: Node; readonly state: number | null }[] = [];
  let state: number | null = null;
  let node = head.after;
  for (let steps = 0; head.after !== null; steps++) {
    if (steps > stepsMax) return null;
    if (node!.match !== null) {
      const { operation } = node!;
      const next = stateAfter(state, history[operation]);
      if (next !== undefined) {
        done[operation >> 5] |= 1 << (operation & 31);
        const configuration = `${next}:${done.join()}`;
        if (!tried.has(configuration)) {
          tried.add(configuration);
          lifted.push({ call: node!, state });
          state = next;
          lift(node!);
          node = head.after;
          continue;
        }
        done[operation >> 5] &= ~(1 << (operation & 31));
      }
      node = node!.after;
    } else {
      // Only operations with an unknown outcome are left. Perhaps they had no effect at all.
      if (history[node!.operation].returnedAt === Infinity) return true;
      const last = lifted.pop();
      if (last === undefined) return false;
      state = last.state;
      const { operation } = last.call;
      done[operation >> 5] &= ~(1 << (operation & 31));
      putBack(last.call);
      node = last.call.after;
    }
  }
  return true;
}

/** The value of the register after the operation. Undefined if the operation cannot have given this answer. */
function stateAfter(
  state: number | null,
  { does, value, expected, found, returnedAt }: RegisterOperation,
): number | null | undefined {
  if (does === 'write') return value;
  if (does === 'read') return state === value || returnedAt === Infinity ? state : undefined;
  const isExpected = state === expected;
  if (returnedAt !== Infinity && isExpected !== found) return undefined;
  return isExpected ? value : state;
}

/**
 * The list, after an empty head node. A call at the same time as a return is concurrent with the returning operation.
 */
function listOf(history: readonly RegisterOperation[]): Node {
  const returns = history.map((_, operation): Node => ({ operation, match: null, before: null, after: null }));
  const calls = history.map((_, operation): Node => ({
    operation,
    match: returns[operation],
    before: null,
    after: null,
  }));
  const momentOf = ({ operation, match }: Node): number =>
    match === null ? history[operation].returnedAt : history[operation].calledAt;
  const rankOf = (node: Node): number => (node.match === null ? 1 : 0);
  const compare = (a: Node, b: Node): number => {
    const [atA, atB] = [momentOf(a), momentOf(b)];
    return atA === atB ? rankOf(a) - rankOf(b) : atA - atB;
  };
  const head: Node = { operation: -1, match: null, before: null, after: null };
  let last = head;
  for (const node of [...calls, ...returns].sort(compare)) {
    node.before = last;
    last.after = node;
    last = node;
  }
  return head;
}

function lift(call: Node): void {
  takeOut(call);
  takeOut(call.match!);
}

function putBack(call: Node): void {
  putIn(call.match!);
  putIn(call);
}

function takeOut(node: Node): void {
  node.before!.after = node.after;
  if (node.after !== null) node.after.before = node.before;
}

/** Puts the node back into its old place. It still has the links to its neighbours. */
function putIn(node: Node): void {
  node.before!.after = node;
  if (node.after !== null) node.after.before = node;
}
