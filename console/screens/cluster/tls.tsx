/**
 * The authority of a cluster, and the certificate that its nodes present.
 */
import { api } from '../../../src/platform/api';
import { renewCertificate, retireAuthority, showAuthority } from '../../actions/certificates';
import { changeCluster, SPEC } from '../../actions/clusters';
import { OFTEN_MS, useResource } from '../../core/resources';
import { fullTime } from '../../core/time';
import { ActionButton } from '../../dialogs/action-button';
import { SaveButton } from '../../parts/document';
import { Block, Facts, HostLink } from '../../parts/layout';
import { Empty, Loaded, Notice } from '../../parts/states';
import { Status } from '../../parts/status';
import { Table } from '../../parts/table';
import type { TabProps } from './tab';

const TONES = { current: 'good', outdated: 'warning', unknown: 'unknown' } as const;
const changeNames = {
  ...changeCluster,
  title: 'Change names',
  text: 'The addresses of the load balancers and proxies are always in the certificate.',
  fields: [changeCluster.fields[0], SPEC['tls-names']],
};

const day = (atMs: number | null): string => (atMs === null ? '' : fullTime(atMs).slice(0, 10));

export function Tls({ cluster: { spec }, name }: TabProps) {
  const fixed = { cluster: name };
  const certificates = useResource(spec.tls ? api('GET /clusters/{cluster}/certificates', fixed) : null, OFTEN_MS);
  if (!spec.tls)
    return <Empty>This cluster has no TLS. To get it, create a cluster with TLS, and import this one into it.</Empty>;
  return (
    <Loaded of={certificates}>
      {({ authority, certificate, former, nodes }) => (
        <>
          {former.length > 0 && (
            <Notice
              tone="warning"
              title="New authority"
              action={<ActionButton action={retireAuthority} fixed={fixed} />}
            >
              Give it to all clients before {day(former.at(-1)!.expiresAtMs)}, and then retire the former one.
            </Notice>
          )}
          <Block
            title="Authority"
            note="Clients must trust it"
            tools={
              <SaveButton file={`${name}-ca.pem`} of={showAuthority.request(fixed)}>
                Download authority
              </SaveButton>
            }
          >
            <Facts of={{ Expires: day(authority.expiresAtMs), 'SHA-256': <code>{authority.fingerprint}</code> }} />
          </Block>
          <Block
            title="Certificate"
            tools={
              <>
                <ActionButton
                  action={changeNames}
                  fixed={fixed}
                  initial={{ 'tls-names': spec['tls-names']?.join() ?? '' }}
                />
                <ActionButton action={renewCertificate} fixed={fixed} />
              </>
            }
          >
            <Facts
              of={{
                Names: certificate.names.join(', '),
                Expires: day(certificate.expiresAtMs),
                Renews: day(certificate.renewsAtMs),
              }}
            />
          </Block>
          <Block title="Nodes" note="Load balancers pass TLS through">
            <Table
              name="certificates"
              isPlain
              rows={nodes}
              columns={[
                { title: 'Node', value: ({ id }) => id },
                { title: 'Host', value: ({ host }) => host, show: ({ host }) => <HostLink name={host} /> },
                {
                  title: 'Certificate',
                  value: ({ state }) => state,
                  show: ({ state }) => <Status tone={TONES[state]}>{state}</Status>,
                },
                { title: 'Expires', value: ({ expiresAtMs }) => day(expiresAtMs) },
              ]}
            />
          </Block>
        </>
      )}
    </Loaded>
  );
}
