/**
 * JsonFields: reads an object of untrusted JSON field by field.
 *
 * A field that is missing or has another type is a CacheError BAD_MESSAGE that names the field. Fields that are not
 * read are ignored, so a newer version may add some.
 */
import { CacheError } from './errors';

export class JsonFields {
  private readonly source: Readonly<Record<string, unknown>>;

  /** @param path names the object in error messages */
  constructor(
    source: unknown,
    private readonly path: string,
  ) {
    if (typeof source !== 'object' || source === null || Array.isArray(source)) throw malformed(path, 'an object');
    this.source = source as Readonly<Record<string, unknown>>;
  }

  static parse(text: string, path: string): JsonFields {
    let source: unknown;
    try {
      source = JSON.parse(text);
    } catch (cause) {
      throw new CacheError('BAD_MESSAGE', `${path} is not JSON`, { cause });
    }
    return new JsonFields(source, path);
  }

  has(name: string): boolean {
    return Object.hasOwn(this.source, name);
  }

  any(name: string): unknown {
    return this.has(name) ? this.source[name] : undefined;
  }

  text(name: string): string {
    const value = this.any(name);
    return typeof value === 'string' ? value : this.fail(name, 'text');
  }

  /** Text that must be one of `words`. */
  word(name: string, words: readonly string[]): string {
    const text = this.text(name);
    return words.includes(text) ? text : this.fail(name, `one of ${words.join(', ')}`);
  }

  number(name: string): number {
    const value = this.any(name);
    return typeof value === 'number' ? value : this.fail(name, 'a number');
  }

  fields(name: string): JsonFields {
    return new JsonFields(this.any(name), `${this.path}.${name}`);
  }

  /** A list of objects. */
  items(name: string): JsonFields[] {
    return this.list(name).map((item, at) => new JsonFields(item, `${this.path}.${name}[${at}]`));
  }

  texts(name: string): string[] {
    return this.list(name).map((item) => (typeof item === 'string' ? item : this.fail(name, 'a list of texts')));
  }

  numbers(name: string): number[] {
    return this.list(name).map((item) => (typeof item === 'number' ? item : this.fail(name, 'a list of numbers')));
  }

  private list(name: string): readonly unknown[] {
    const value = this.any(name);
    return Array.isArray(value) ? value : this.fail(name, 'a list');
  }

  private fail(name: string, what: string): never {
    throw malformed(`${this.path}.${name}`, what);
  }
}

function malformed(path: string, what: string): CacheError {
  return new CacheError('BAD_MESSAGE', `${path} is not ${what}`);
}
