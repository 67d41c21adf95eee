/**
 * The control plane as Admission sees it. A new disk is admitted with the commands of CONFIG REMOVE and CONFIG ADD, so every
 * version can apply them.
 */
import { ASSIGNED_ID_MIN, type AdmissionHost } from '../../../parts/peers';
import type { ControlPlane } from '../control-plane';

const WORDING = {
  name: 'config server',
  listing: '`slotcache configs` or in its peers',
  recovery:
    ' (on Kubernetes, delete the volume claim and then the pod), and run `slotcache configs recover` unless the groups return by themselves',
};

export function admissionHostOf(plane: ControlPlane): AdmissionHost {
  return {
    world: plane.world,
    wording: WORDING,
    incarnation: plane.identity.incarnation,
    foundingEntries: 1,
    raft: () => plane.raft,
    isLeader: () => plane.isLeader,
    servers: () => plane.state.configs,
    confirm: (done) => plane.confirm(done),
    admit({ incarnation, peerAddress }, former, done) {
      const { configs, view } = plane.state;
      // Each change raises the version, so no number is given twice.
      let id = ASSIGNED_ID_MIN + view.version;
      while (configs.some((config) => config.id === id)) id++;
      const by = `config server ${plane.id}`;
      const address = configs.find((config) => config.id === former)?.address ?? '';
      if (former !== null) plane.propose({ does: 'remove-config', id: former }, by, () => undefined);
      plane.propose(
        { does: 'add-config', member: { id, peerAddress, incarnation, address, zone: '' } },
        by,
        (outcome) => done(outcome?.accepted === false ? outcome.message : null),
      );
    },
  };
}
