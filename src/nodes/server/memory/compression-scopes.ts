/** Which keys of a node may share dictionaries (storage/compression/learners.ts): those of the same users and tenant. */
import type { Bytes } from '../../../base';
import { KeyScopes, User } from '../../../parts/acl';
import type { DataNode } from '../data-node';
import { storedQuotas } from '../quotas/quota-file';

export class CompressionScopes {
  private scopes = new KeyScopes([], []);
  /** What `scopes` was made from. */
  private revision = -1;
  private clusterUsers: readonly string[] | undefined;
  /** While the files are loaded, the tenants have no accounts yet. */
  private tenants: ReadonlySet<string> | null = null;

  constructor(private readonly node: DataNode) {}

  of(key: Bytes): string {
    const { controlPlane, quotas, users } = this.node;
    const clusterUsers = controlPlane?.lastView?.users;
    if (users.revision !== this.revision || clusterUsers !== this.clusterUsers) {
      const all = [...users.all, ...(clusterUsers ?? []).map((line) => User.parse(line))];
      this.tenants ??= new Set(storedQuotas(this.node).tenants);
      this.scopes = new KeyScopes(
        all.flatMap((user) => user.confiningPatterns),
        this.tenants,
      );
      this.revision = users.revision;
      this.clusterUsers = clusterUsers;
    }
    const scope = this.scopes.of(key);
    const tenant = quotas?.tenants.prefixOf(key);
    return tenant === undefined || this.tenants!.has(tenant) ? scope : `${scope} ${tenant}`;
  }
}
