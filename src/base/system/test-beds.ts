/** The running servers of the test kit by their ports, so that an `openCache` of the same process can follow their time. */
export interface TestBedLink {
  readonly clock: {
    wallMs(): number;
    /** Returns the cancellation. */
    after(delayMs: number, task: () => void): () => void;
  };
  /** They are called when the test has replaced all keys. */
  readonly resetListeners: Set<() => void>;
}

/** The map is global, because a test may load the package both with `import` and with `require`. */
export function testBeds(): Map<number, TestBedLink> {
  const globals = globalThis as Record<symbol, Map<number, TestBedLink> | undefined>;
  return (globals[Symbol.for('slotcache.testBeds')] ??= new Map());
}
