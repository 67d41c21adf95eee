/**
 * Identity: which node this is, and to which cluster and group its data belong.
 *
 * The id of the node is random. Cluster and group come with the first duty. All three are stored beside the data, with
 * the newest view, so they move with the directory and not with the address. Only the process that has locked the
 * directory writes there. A node that keeps no files has no data after a restart, and gets a new id.
 */
import * as v from 'valibot';
import { CacheError, isFailpointOn, jsonOrNull, readWhole, replaceFile } from '../../../base';
import { GROUP_NONE, isIdentifier, type ClusterView } from '../../../slots';
import { StoredView } from '../../../parts/views';
import type { DataNode } from '../data-node';
import { pathIn } from '../persistence/paths';

const IDENTITY_FILE = 'slotcache-node.json';
export const VIEW_FILE = 'slotcache-view.json';
const FORMAT = 1;
const RETRY_MS = 5000;

const ID = v.pipe(v.string(), v.check(isIdentifier));
const IDENTITY = v.object({
  v: v.literal(FORMAT),
  cluster: v.union([v.literal(''), ID]),
  group: v.pipe(v.number(), v.integer()),
  node: ID,
});

export type IdentityHost = Pick<DataNode, 'persistence' | 'settings' | 'world'>;

export class Identity {
  node: string;
  /** It is '' until the node has had a duty in a cluster whose view has an id. */
  cluster = '';
  group = GROUP_NONE;
  /** The view that an earlier process has stored. */
  formerView: ClusterView | null = null;

  private viewFile: StoredView | null = null;
  private isStored = true;
  private retryAtMs = -Infinity;

  constructor(private readonly host: IdentityHost) {
    this.node = host.world.random.identifier();
  }

  /** The directory in which this process may write; null if there is none. */
  get directory(): string | null {
    return this.host.persistence.directoryLock.isHeld ? this.host.settings.values['dir'] : null;
  }

  /** @throws CacheError FILE_FAILED if the file cannot be read or is damaged */
  read(): void {
    const { settings, world } = this.host;
    const path = pathIn(settings.values['dir'], IDENTITY_FILE);
    if (world.files.size(path) === null || isFailpointOn('identity-ignored')) return;
    const stored = parseIdentity(readWhole(world.files, path).toString(), path);
    this.cluster = stored.cluster;
    this.group = stored.group;
    // Another process may be the owner of these files. This one only loads the same data.
    if (this.directory === null) return;
    this.node = stored.node;
    this.viewFile = new StoredView(world, pathIn(this.directory, VIEW_FILE));
    const view = this.viewFile.read();
    if (view?.cluster === this.cluster) this.formerView = view;
  }

  /** Returns whether that is a change. */
  bind(cluster: string, group: number): boolean {
    if (cluster === this.cluster && group === this.group) return false;
    this.cluster = cluster;
    this.group = group;
    this.isStored = false;
    return true;
  }

  /** Becomes another node, which is in no group. */
  renew(cluster: string): void {
    this.node = this.host.world.random.identifier();
    this.formerView = null;
    this.bind(cluster, GROUP_NONE);
    this.isStored = false;
  }

  /** Why this is not the node that a client expects; null if it is. */
  mismatch(cluster: string, group: number, node: string): string | null {
    if (isFailpointOn('identity-ignored')) return null;
    if (this.cluster !== '' && cluster !== this.cluster) return `this server belongs to the cluster ${this.cluster}`;
    if (this.group !== GROUP_NONE && group !== this.group)
      return `this server has the data of group ${this.group}, not of group ${group}`;
    return node === this.node ? null : `this server is the node ${this.node}`;
  }

  /** Writes what has changed. It must also be called regularly, because the node may get a directory later. */
  store(view: ClusterView | null): void {
    const { directory } = this;
    if (directory === null) return;
    const viewPath = pathIn(directory, VIEW_FILE);
    if (this.group !== GROUP_NONE && this.viewFile?.path !== viewPath) {
      this.viewFile = new StoredView(this.host.world, viewPath);
      this.isStored = false;
    }
    if (!this.isStored) this.write(pathIn(directory, IDENTITY_FILE));
    if (view !== null && view.cluster !== '') this.viewFile?.write(view);
  }

  /** Whether this view or a later one is in the file, as far as there can be one. Repeats a write that has failed. */
  secure({ cluster, version }: ClusterView): boolean {
    this.viewFile?.retry();
    return this.directory === null || cluster === '' || (this.viewFile?.doneVersion ?? Infinity) >= version;
  }

  /** This waits for the disk, so that no data of the group can be there before their identity. */
  private write(path: string): void {
    const { cluster, group, node } = this;
    const { clock, files, log } = this.host.world;
    if (clock.monotonicMs() < this.retryAtMs) return;
    try {
      replaceFile(files, path, `${JSON.stringify({ v: FORMAT, cluster, group, node })}\n`);
      this.isStored = true;
    } catch (error) {
      if (!(error instanceof CacheError)) throw error;
      if (this.retryAtMs === -Infinity) log('warning', `The identity of this node is not stored yet: ${error.message}`);
      this.retryAtMs = clock.monotonicMs() + RETRY_MS;
    }
  }
}

function parseIdentity(text: string, path: string): Pick<Identity, 'cluster' | 'group' | 'node'> {
  const stored = jsonOrNull(IDENTITY, text.trim());
  if (stored !== null) return stored;
  const remedy = 'Remove it if this directory belongs to the member with this address';
  throw new CacheError('FILE_FAILED', `${path} is damaged, or from a newer version. ${remedy}`);
}
