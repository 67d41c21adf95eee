/**
 * Site: one operation in the source of a script, with what an error message says about it.
 *
 * The compiler makes a site for each operation that can fail. So messages need no stack trace of V8, which would be
 * slow and would lack the interrupted calls.
 */

/** How a value was named in the source. */
export interface Origin {
  readonly kind: 'local' | 'upvalue' | 'global' | 'field' | 'method';
  readonly name: string;
}

/** The room that Lua has for the name of a chunk in messages, at run time and in the compiler. */
const NAME_BYTES = 60;
export const SYNTAX_NAME_BYTES = 80;

export class Site {
  /** For a field: its position in the table that was last read here. Tables that are built alike have the same. */
  cachedPosition = 0;

  constructor(
    /** `@file`, `=name`, or the source itself. */
    readonly chunk: string,
    readonly line: number,
    readonly kind: 'call' | 'tail call' | 'iteration' | 'operator' | 'native',
    /** The function that is called, the table that is indexed, or the left operand. */
    readonly first: Origin | null = null,
    readonly second: Origin | null = null,
  ) {}

  /** The beginning of a message, such as `user_script:3: `. */
  get prefix(): string {
    return this.kind === 'native' ? '' : `${shortChunkName(this.chunk, NAME_BYTES)}:${this.line}: `;
  }
}

/** The site of calls that a library function or the host makes. */
export const NATIVE_SITE = new Site('=[C]', -1, 'native');

export function shortChunkName(chunk: string, room: number): string {
  if (chunk.startsWith('=')) return chunk.slice(1, room);
  if (chunk.startsWith('@')) return chunk.length > room - 7 ? `...${chunk.slice(8 - room)}` : chunk.slice(1);
  const [shown] = chunk.slice(0, room - 17).split(/[\r\n]/);
  return `[string "${shown}${shown.length < chunk.length ? '...' : ''}"]`;
}
