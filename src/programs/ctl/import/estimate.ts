/** `slotcache compression`: what `value-compression` would save on the data of a server or of an RDB file. */
import { existsSync } from 'node:fs';
import { CacheError, realWorld } from '../../../base';
import { estimateFile, findingText, surveyCompression, type CompressionEstimate } from '../../../nodes/mirror';
import { accessFinding, givenServer } from '../../../operations';
import { bytesText } from '../../../parts/documents';
import { EXIT, Failure } from '../failure';
import { aligned } from '../present';
import { valuesOf, type VerbContext, type VerbOptions } from '../verb';
import { endpointOf, readAdditions } from './given';

type Context = Pick<VerbContext, 'login' | 'show'>;

export async function showEstimate(context: Context, source: string, options: VerbOptions): Promise<void> {
  const isFile = existsSync(source) || !source.includes(':');
  const estimate = await (isFile ? estimateFile(realWorld(), source) : ofServer(context, source, options));
  const { compressedBytes, keys, plainBytes, sampledKeys } = estimate;
  context.show(
    { keys, 'sampled-keys': sampledKeys, 'plain-bytes': plainBytes, 'compressed-bytes': compressedBytes },
    aligned([
      ['keys', `${keys}, of which ${sampledKeys} were tried`],
      ['plain', bytesText(plainBytes)],
      ['compressed', `${bytesText(compressedBytes)} (${Math.ceil(100 * (compressedBytes / plainBytes || 1))} %)`],
    ]),
  );
}

async function ofServer(context: Context, url: string, options: VerbOptions): Promise<CompressionEstimate> {
  const given = givenServer(url, 'source', readAdditions(url, 'source', options), valuesOf(options));
  const estimate = await surveyCompression(realWorld(), endpointOf(context, given)).catch((error: unknown) => {
    throw error instanceof CacheError ? new Failure(EXIT.refused, findingText(accessFinding(given, error))) : error;
  });
  if (estimate === null)
    throw new Failure(EXIT.refused, `${given.address} does not list its keys; permit SCAN, or give an RDB file`);
  return estimate;
}
