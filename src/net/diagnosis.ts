/**
 * Explains why a connection to another node has failed. The texts of the system, of OpenSSL and of servers say what has
 * happened, but seldom which setting is wrong. Only this file reads them for that purpose.
 */

/** What the side that connects calls its password, and the switch that turns its TLS on. */
export interface LoginNames {
  readonly password: string;
  readonly tls: string;
}

export interface Diagnosis {
  /** This continues a sentence in which "it" is the other node. */
  readonly cause: string;
  /** This is a whole sentence. */
  readonly remedy: string;
  /** Whether a process has answered, and has turned the connection down. */
  readonly isRejection: boolean;
}

type Row = readonly [sign: RegExp, cause: string, remedy: (names: LoginNames) => string];

const samePassword = ({ password }: LoginNames): string => `Make ${password} equal to its requirepass.`;
const sameTls = ({ tls }: LoginNames): string =>
  `Use TLS on both sides or on neither: compare ${tls} with its tls-port.`;

/** The first row that fits counts. */
const ABSENCES: readonly Row[] = [
  [/ECONNREFUSED/, 'nothing listens at its address', () => 'Start it, or correct the address.'],
  [/ENOTFOUND|EAI_AGAIN/, 'its name cannot be resolved', () => 'Correct the name, or its entry in DNS.'],
  [
    /ETIMEDOUT|E(HOST|NET)UNREACH|no answer|does not answer|in time|timeout/i,
    'it does not answer',
    ({ tls }) => `Check its machine and the network, and whether ${tls} fits its port.`,
  ],
];

const REJECTIONS: readonly Row[] = [
  [/WRONGPASS|invalid password/, 'it refuses the password', samePassword],
  [/NOAUTH/, 'it wants a password, and has not got the right one', samePassword],
  [/without any password|no password is set/, 'it has no password, but one is sent', samePassword],
  [/DENIED/, 'it has no password, so it refuses other machines', () => 'Set its requirepass.'],
  [/NOPERM/, 'its user lacks a right', () => 'Give that user the rules that the guide to security lists.'],
  [/max number of clients/, 'it has too many clients', () => 'Raise its maxclients.'],
  [
    /alert certificate expired/,
    'it finds that the certificate of this side has expired',
    () => 'Renew that certificate.',
  ],
  [/certificate has expired/, 'its TLS certificate has expired', () => 'Renew its tls-cert-file.'],
  [/its certificate is for /, 'its TLS certificate is for another name', () => 'Use a name that the certificate has.'],
  [/not yet valid/, 'its TLS certificate is not valid yet', () => 'Compare the clocks of both machines.'],
  [
    /certificate purpose|unsupported certificate/,
    'a TLS certificate is not valid for this use',
    () => 'Give each node a certificate that is valid for servers and for clients.',
  ],
  [
    /self.signed|unable to (verify|get)|unknown ca/,
    'one side does not trust the TLS certificate of the other',
    () => 'Let both sides trust the authority that has signed their certificates.',
  ],
  [
    /certificate required|alert (bad certificate|handshake failure)/,
    'it wants a TLS certificate from its clients',
    () => 'Present one that it trusts, or set its tls-auth-clients to no.',
  ],
  [/wrong version number|packet length too long|before secure TLS/, 'it does not speak TLS at this port', sameTls],
  [
    /ECONNRESET|EPIPE|closed|broke the protocol|is no reply/,
    'it closes the connection, as a TLS port does without TLS or a valid client certificate',
    sameTls,
  ],
];

const CAUSE_CHARS_MAX = 200;

/** Returns null if the reason is not a known one. */
export function diagnose(reason: string, names: LoginNames): Diagnosis | null {
  const row = [...ABSENCES, ...REJECTIONS].find(([sign]) => sign.test(reason));
  return row === undefined ? null : { cause: row[1], remedy: row[2](names), isRejection: REJECTIONS.includes(row) };
}

/** Like `diagnose`, but an unknown reason is its own cause. */
export function diagnoseAny(reason: string, names: LoginNames): Diagnosis {
  const cause = reason.slice(0, CAUSE_CHARS_MAX).replace(/\.$/, '');
  return diagnose(reason, names) ?? { cause, remedy: 'Read the logs of both sides.', isRejection: false };
}
