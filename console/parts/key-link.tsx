/**
 * The name of a key as a link to its screen. If the name was cut or its database is unknown, the link searches for it.
 */
import { path } from '../core/paths';

export function KeyLink({ cluster, database, name }: { cluster: string; name: string; database?: number }) {
  const key = name || '""';
  const address =
    database === undefined || key.endsWith('…')
      ? searchAddress(cluster, key, database)
      : path`#/clusters/${cluster}/keys/${key}?database=${database}`;
  return <a href={address}>{key}</a>;
}

/** The search for a name. If that ends with `…`, it finds all keys that begin so. */
function searchAddress(cluster: string, name: string, database: number | undefined): string {
  const pattern = name.replace(/[*?[\]]/g, '\\$&').replace(/…$/, '*');
  return path`#/clusters/${cluster}/keys?find=${pattern}&database=${database ?? ''}`;
}
