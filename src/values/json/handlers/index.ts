/** The handlers of the JSON commands. workspace.ts describes the stages that they share. */
import type { Handler } from '../../../parts/call';
import type { Handlers } from '../../../commands';
import type { json } from '../commands';
import { append, insert, pop, trim } from './arrays';
import { appendToStrings, clear, remove, toggle } from './edits';
import { get, getMany } from './get';
import { merge } from './merge';
import { increment, multiply, raise } from './numbers';
import { arrayLength, asResp, indexOf, memoryOf, objectLength, objectNames, stringLength, typeOf } from './reports';
import { set, setMany } from './set';
import { withWorkspace } from './workspace';

export const jsonHandlers: Handlers<typeof json, Handler> = {
  'JSON.SET': withWorkspace(set),
  'JSON.MSET': withWorkspace(setMany),
  'JSON.MERGE': withWorkspace(merge),
  'JSON.GET': withWorkspace(get),
  'JSON.MGET': withWorkspace(getMany),
  'JSON.DEL': withWorkspace(remove),
  'JSON.FORGET': withWorkspace(remove),
  'JSON.CLEAR': withWorkspace(clear),
  'JSON.TYPE': withWorkspace(typeOf),
  'JSON.NUMINCRBY': withWorkspace(increment),
  'JSON.NUMMULTBY': withWorkspace(multiply),
  'JSON.NUMPOWBY': withWorkspace(raise),
  'JSON.TOGGLE': withWorkspace(toggle),
  'JSON.STRAPPEND': withWorkspace(appendToStrings),
  'JSON.STRLEN': withWorkspace(stringLength),
  'JSON.ARRAPPEND': withWorkspace(append),
  'JSON.ARRINSERT': withWorkspace(insert),
  'JSON.ARRPOP': withWorkspace(pop),
  'JSON.ARRTRIM': withWorkspace(trim),
  'JSON.ARRINDEX': withWorkspace(indexOf),
  'JSON.ARRLEN': withWorkspace(arrayLength),
  'JSON.OBJKEYS': withWorkspace(objectNames),
  'JSON.OBJLEN': withWorkspace(objectLength),
  'JSON.RESP': withWorkspace(asResp),
  'JSON.DEBUG MEMORY': withWorkspace(memoryOf),
  'JSON.DEBUG HELP'({ reply }) {
    reply.array(2);
    reply.text('MEMORY <key> [path] - reports memory usage');
    reply.text('HELP                - this message');
  },
};
