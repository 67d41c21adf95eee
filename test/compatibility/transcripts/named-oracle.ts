/**
 * Oracles that are newer than the redis-server on the PATH, or have a module. The name of such an oracle is that of an
 * installed peer, and then that of the module, if any: `redis-8.8 bloom`.
 */
import { OracleStage, type OracleProgram } from '../oracle/oracle-stage';
import { installedPeers } from '../peers/installed';

/** The version of Redis that every Valkey reports. */
const VALKEY_LEVEL = '7.2';

export function oracleProgram(name: string): OracleProgram {
  const [server, module] = name.split(' ');
  const [product, version] = server.split('-');
  const peer = installedPeers().find((installed) => `${installed.name}.`.startsWith(`${server}.`));
  const program = {
    path: peer?.server ?? '',
    version: product === 'redis' ? version : VALKEY_LEVEL,
    settings: [],
    missing: peer === undefined ? `SLOTCACHE_PEERS has no ${server}` : null,
  };
  if (module === undefined) return program;
  const variable = `SLOTCACHE_${module.toUpperCase()}_MODULE`;
  const path = process.env[variable];
  return path ? { ...program, settings: ['--loadmodule', path] } : { ...program, missing: `${variable} is not set` };
}

export class NamedOracleStage extends OracleStage {
  constructor(
    protocol: 2 | 3,
    readonly oracleName: string,
  ) {
    super(protocol, `oracle ${oracleName} RESP${protocol}`, oracleProgram(oracleName));
  }
}
