/**
 * The name of a key as a link to its screen. If the name was cut or its database is unknown, the link searches for it.
 */
import { path } from '../core/paths';

export function KeyLink({ cluster, database, name }: { cluster: string; name: string; database?: number }) {
  const key = name || '""';
  const pattern = key.replace(/[*?[\]]/g, '\\$&').replace(/…$/, '*');
  const address =
    database === undefined || key.endsWith('…')
      ? path`#/clusters/${cluster}/keys?find=${pattern}&database=${database ?? ''}`
      : path`#/clusters/${cluster}/keys/${key}?database=${database}`;
  return <a href={address}>{key}</a>;
}
