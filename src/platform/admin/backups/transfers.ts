/**
 * Transfers: exports and imports of backups, streamed between the client and the destination.
 *
 * A browser streams a download to the disk only from a plain link, which cannot have a token. So an ordinary request,
 * with its checks and its entry in the audit log, returns a ticket: a secret path that works once, within a minute.
 */
import type { IncomingMessage } from 'node:http';
import { pipeline } from 'node:stream/promises';
import { MINUTE_MS, sum } from '../../../base';
import { Problem, badInput, pack, unpack } from '../../../operations';
import { newSecret } from '../access/secrets';
import { RawAnswer } from '../api/answers';
import type { Requester } from '../api/route';
import { decodeManifest, encodeManifest, FILES_MAX, type Manifest } from './manifest';
import { BACKUPS, type Backup } from './records';
import {
  deleteBackup,
  newFolder,
  pathOf,
  placeOf,
  readChecked,
  REMOVALS,
  usersIn,
  writeManifest,
  type Storage,
} from './storage';

export interface Ticket {
  /** The path below /api/v1. */
  readonly path: string;
}

type Transfer = (message: IncomingMessage) => Promise<unknown>;
type Importer = Pick<Requester, 'by' | 'sees'>;

export class Transfers {
  /** The ids of the backups that are arriving. */
  readonly uploads = new Set<string>();
  /** The transfers that have a ticket, by method and path. */
  private readonly waiting = new Map<string, Transfer>();

  constructor(private readonly storage: Storage) {}

  async exportTicket(backup: Backup): Promise<Ticket> {
    const { storage } = this;
    const manifest = encodeManifest(backup, await usersIn(storage, backup));
    const answer = new RawAnswer((response) => {
      response.setHeader('content-type', 'application/octet-stream');
      response.setHeader('content-disposition', `attachment; filename="${backup.spec.name}-${backup.id}.backup"`);
      // A failure cuts the connection, so no client takes a part for the whole.
      pipeline(pack([[manifest], ...backup.files.map((file) => readChecked(storage, backup, file))]), response).catch(
        (error: Error) =>
          storage.world.log('warning', `The export of backup ${backup.id} has failed: ${error.message}`),
      );
    });
    return this.ticket('GET', async () => answer);
  }

  /** @param business by default that of the backup's cluster */
  importTicket(importer: Importer, business: string | undefined): Ticket {
    if (business !== undefined) requireRights(importer, business);
    return this.ticket('PUT', async (message) => {
      const body = message.iterator({ destroyOnReturn: false });
      try {
        return await this.import(body, importer, business);
      } catch (error) {
        throw message.readableAborted ? badInput('is incomplete') : error;
      } finally {
        // A browser reads a refusal only after it has sent all.
        await body.return?.();
        message.resume();
      }
    });
  }

  /** Returns null unless the request has a valid ticket. */
  answer(path: string, message: IncomingMessage): Promise<unknown> | null {
    const key = `${message.method} ${path}`;
    const transfer = this.waiting.get(key);
    this.waiting.delete(key);
    return transfer?.(message) ?? null;
  }

  private ticket(method: string, transfer: Transfer): Ticket {
    const path = `/transfers/${newSecret()}`;
    this.waiting.set(`${method} ${path}`, transfer);
    this.storage.world.timers.after(MINUTE_MS, () => this.waiting.delete(`${method} ${path}`));
    return { path };
  }

  private async import(body: AsyncIterable<Uint8Array>, importer: Importer, business?: string): Promise<Backup> {
    const { storage } = this;
    const { stopping, store, world } = storage;
    const folder = newFolder(storage, newSecret().slice(0, 12));
    const { id } = folder;
    this.uploads.add(id);
    store.commit(REMOVALS.put(id, { ...folder, isUpload: true }));
    try {
      let manifest: Manifest | null = null;
      const files: Backup['files'][number][] = [];
      for await (const file of unpack(body)) {
        if (manifest === null) {
          manifest = await decodeManifest(file);
          requireRights(importer, business ?? manifest.spec.business);
        } else {
          if (files.length === FILES_MAX) throw badInput(`has more than ${FILES_MAX} groups`);
          const name = `group-${files.length + 1}.rdb`;
          files.push({ name, ...(await placeOf(storage, folder).write(pathOf(folder, name), file, stopping)) });
        }
      }
      if (manifest === null || files.length === 0) throw badInput('has no data');
      const { spec, users, ...facts } = withFiles(manifest, files, world.clock.wallMs());
      const backup: Backup = {
        ...folder,
        ...facts,
        spec: { ...spec, business: business ?? spec.business },
        origin: 'import',
      };
      await writeManifest(storage, backup, users);
      stopping.throwIfAborted();
      store.commit(BACKUPS.put(id, backup), REMOVALS.delete(id));
      world.log('notice', `Backup ${id} of ${spec.name} was imported by ${importer.by}`);
      return backup;
    } catch (error) {
      if (!stopping.aborted) await deleteBackup(storage, folder);
      throw error;
    } finally {
      this.uploads.delete(id);
    }
  }
}

function requireRights(importer: Importer, business: string): void {
  if (importer.sees(business)) return;
  const hints = ['import it into a business of your own'];
  throw new Problem('forbidden', `${importer.by} has no rights in business ${business}`, { hints });
}

/** A dump tells neither its time nor the memory of its data. The size of its files stands in for that. */
function withFiles(manifest: Manifest, files: Backup['files'], nowMs: number): Manifest {
  if (manifest.files.length === 0) {
    const spec = { ...manifest.spec, groups: files.length };
    return { ...manifest, spec, createdAtMs: nowMs, usedBytes: sum(files, ({ bytes }) => bytes), files };
  }
  const [listed, received] = [manifest.files, files].map((all) => all.map(({ sha256 }) => sha256).join());
  if (listed !== received) throw badInput('has other files than its manifest lists');
  return { ...manifest, files };
}
