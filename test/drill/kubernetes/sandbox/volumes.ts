/**
 * The provisioner of the default StorageClass: each claim gets a new folder, which is removed with the claim.
 *
 * A volume looks like a new disk of a cloud: it belongs to root and has `lost+found`. It has the type `local`, because the
 * kubelet applies a pod's `fsGroup` to those, and not to a `hostPath`.
 */
import { mkdirSync, rmSync } from 'node:fs';
import { callApi, type Resource, watch } from './api';
import { STATE } from './layout';

const CLASS = 'standard';
const VOLUMES = '/api/v1/persistentvolumes';
const ANY_NODE = { nodeSelectorTerms: [{ matchExpressions: [{ key: 'kubernetes.io/hostname', operator: 'Exists' }] }] };

interface Claim extends Resource {
  readonly spec: { readonly accessModes: string[]; readonly resources: { readonly requests: object } };
}

const folderOf = (uid: string): string => `${STATE}/volumes/${uid}`;

export async function createStorageClass(): Promise<void> {
  await callApi('POST', '/apis/storage.k8s.io/v1/storageclasses', {
    metadata: { name: CLASS, annotations: { 'storageclass.kubernetes.io/is-default-class': 'true' } },
    provisioner: 'drill/folders',
  });
}

export function provideVolumes(): Promise<never> {
  const provided = new Set<string>();
  return watch<Claim>('/api/v1/persistentvolumeclaims', async (claims) => {
    for (const claim of claims.filter(({ metadata }) => !provided.has(metadata.uid))) {
      await createVolume(claim);
      provided.add(claim.metadata.uid);
    }
    for (const uid of provided) {
      if (claims.some(({ metadata }) => metadata.uid === uid)) continue;
      provided.delete(uid);
      rmSync(folderOf(uid), { recursive: true, force: true });
      await callApi('DELETE', `${VOLUMES}/pvc-${uid}`);
    }
  });
}

async function createVolume({ metadata: { name, namespace, uid }, spec }: Claim): Promise<void> {
  mkdirSync(`${folderOf(uid)}/lost+found`, { recursive: true });
  await callApi('POST', VOLUMES, {
    metadata: { name: `pvc-${uid}` },
    spec: {
      storageClassName: CLASS,
      claimRef: { name, namespace, uid },
      accessModes: spec.accessModes,
      capacity: spec.resources.requests,
      local: { path: folderOf(uid) },
      nodeAffinity: { required: ANY_NODE },
    },
  });
}
