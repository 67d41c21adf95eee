/**
 * Templates: chunks that differ only in their literals and comments share their code.
 *
 * Many programs write their data into the text of a script, so each script runs once. Compiling it would cost ten times
 * as much as running it. The first chunk of a *shape* (see `Lexer.readShape`) gets code with its own literals, which is the
 * fastest. The second one becomes the template, and all further ones are not even parsed.
 */
import { KIB, NameMap } from '../../base';
import { LuaError } from '../runtime/errors';
import type { LuaFunction } from '../runtime/values';
import { Lexer } from '../syntax/lexer';
import { compile, compileLate, type Environment, type Template } from './compile';

const SOURCE_BYTES_MAX = 64 * KIB;
/** All templates are dropped when their sources exceed this. */
const KEPT_BYTES_MAX = 256 * KIB;
/** What even the shortest template takes, in bytes of source. */
const ENTRY_BYTES = 128;

export class Templates {
  /** The value is null for a shape that was seen once. */
  private readonly byShape = new NameMap<string, Template | null>();
  private keptBytes = 0;

  constructor(private readonly environment: Environment) {}

  /** @throws LuaError */
  compile(source: string, name: string): LuaFunction {
    const { environment } = this;
    if (source.length + name.length > SOURCE_BYTES_MAX)
      return compile(source, name, environment, false).instantiate([]);
    return this.fromTemplate(source, name) ?? compileLate(source, name, environment);
  }

  private fromTemplate(source: string, name: string): LuaFunction | null {
    const read = shapeOf(source);
    if (read === null) return null;
    const { literals, shape } = read;
    const key = `${name.length} ${name}${shape}`;
    let template = this.byShape.get(key);
    if (template == null) {
      template = template === null ? compile(source, name, this.environment, true) : null;
      this.keep(key, template, template === null ? key.length : source.length);
    }
    return template?.keys.every(({ literal, value }) => literals[literal!] === value) === true
      ? template.instantiate(literals)
      : null;
  }

  private keep(key: string, template: Template | null, bytes: number): void {
    if (this.keptBytes > KEPT_BYTES_MAX) {
      this.byShape.clear();
      this.keptBytes = 0;
    }
    this.byShape.set(key, template);
    this.keptBytes += bytes + ENTRY_BYTES;
  }
}

/** Returns null if a token is wrong. The parser reports that, because it may find another error first. */
function shapeOf(source: string): ReturnType<Lexer['readShape']> | null {
  try {
    return new Lexer(source, '').readShape();
  } catch (error) {
    if (error instanceof LuaError) return null;
    throw error;
  }
}
