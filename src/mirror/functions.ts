/**
 * Copies libraries of functions. They are stored with the data, but have no key that a feed could report.
 */
import { allEnded, type ServerClient } from './servers/server-client';
import type { Side } from './servers/side';

/** Returns why a server has refused one; else ''. */
export async function copyFunctions(from: Side, to: Side): Promise<string> {
  const wanted = await librariesOf(from.servers[0].client);
  if (wanted === null) return '';
  const problems = await allEnded(
    to.servers.map(async ({ client }) => {
      const present = (await librariesOf(client)) ?? new Map<string, Buffer>();
      const outcomes = await client.send([
        ...lacking(present, wanted).map(([name]) => ['FUNCTION', 'DELETE', name]),
        ...lacking(wanted, present).map(([, code]) => ['FUNCTION', 'LOAD', code]),
      ]);
      const error = outcomes.find((outcome) => outcome instanceof Error);
      return error === undefined ? '' : `${client.member.id} refuses a function: ${error.message}`;
    }),
  );
  return problems.find(Boolean) ?? '';
}

function lacking(libraries: Map<string, Buffer>, others: Map<string, Buffer>): [string, Buffer][] {
  return [...libraries].filter(([name, code]) => others.get(name)?.equals(code) !== true);
}

/** Their code by name; null if the server does not offer functions. */
async function librariesOf(client: ServerClient): Promise<Map<string, Buffer> | null> {
  const [list] = await client.send([['FUNCTION', 'LIST', 'WITHCODE']]);
  if (list instanceof Error && !/^(?:ERR|NOPERM) /.test(list.message)) throw client.failure(list.message);
  if (!Array.isArray(list)) return null;
  const libraries = new Map<string, Buffer>();
  for (const fields of list.filter((each) => Array.isArray(each))) {
    const [name, code] = ['library_name', 'library_code'].map(
      (field) => fields[fields.findIndex((each, i) => i % 2 === 0 && String(each) === field) + 1],
    );
    if (Buffer.isBuffer(code)) libraries.set(String(name), code);
  }
  return libraries;
}
