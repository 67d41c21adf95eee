/**
 * The first line of a script, `#!lua flags=no-writes`, and of a library, `#!lua name=queue`. The errors are Redis'.
 */
import { splitArguments } from '../../../base';
import { encodingHint, isScriptFlag, type ScriptFlag } from './script';

const LINE_BYTES_MAX = 64 * 1024;

/** The declared flags; null if the script has no shebang. */
export function scriptFlagsOf(source: string): ScriptFlag[] | null | string {
  if (!source.startsWith('#!')) return null;
  if (!source.includes('\n')) return `ERR Invalid script shebang${lineEndHint(source)}`;
  const [engine, ...options] = wordsOfFirstLine(source);
  if (engine === undefined) return 'ERR Invalid engine in script shebang';
  if (engine !== '#!lua') return `ERR Unexpected engine in script shebang: ${engine}`;
  const flags: ScriptFlag[] = [];
  for (const option of options) {
    if (!option.startsWith('flags=')) return `ERR Unknown lua shebang option: ${option}`;
    for (const flag of option === 'flags=' ? [] : option.slice('flags='.length).split(',')) {
      if (!isScriptFlag(flag)) return `ERR Unexpected flag in script shebang: ${flag}`;
      flags.push(flag);
    }
  }
  return flags;
}

export function libraryHeaderOf(source: string): { engine: string; name: string } | string {
  if (!source.startsWith('#!')) return `ERR Missing library metadata${encodingHint(source)}`;
  if (!source.includes('\n')) return `ERR Invalid library metadata${lineEndHint(source)}`;
  const [engine, ...options] = wordsOfFirstLine(source);
  if (engine === undefined) return 'ERR Invalid library metadata';
  for (const [i, option] of options.entries()) {
    if (!/^name=/i.test(option)) return `ERR Invalid metadata value given: ${option}`;
    if (i > 0) return 'ERR Invalid metadata value, name argument was given multiple times';
  }
  if (options.length === 0) return 'ERR Library name was not given';
  return { engine: engine.slice('#!'.length), name: options[0].slice('name='.length) };
}

/** None if the line is invalid. */
function wordsOfFirstLine(source: string): string[] {
  const end = source.indexOf('\n');
  const words = end > LINE_BYTES_MAX ? null : splitArguments(Buffer.from(source.slice(0, end), 'latin1'));
  return (words ?? []).map((word) => word.toString('latin1'));
}

function lineEndHint(source: string): string {
  return source.includes('\r') ? ' (the lines end with CR alone; save the text with LF)' : '';
}
