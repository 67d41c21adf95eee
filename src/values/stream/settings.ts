/** The settings of idempotent producers. A stream takes their values when it is created. */
import { integer } from '../../base';
import { IDMP_DURATION_SECONDS, IDMP_MAXSIZE } from '../../storage/stream-totals';

export const STREAM_SETTINGS = {
  'stream-idmp-duration': integer(IDMP_DURATION_SECONDS.usual, {
    min: 1,
    max: IDMP_DURATION_SECONDS.max,
    does: 'Seconds for which a new stream remembers an id of XADD IDMP.',
  }),
  'stream-idmp-maxsize': integer(IDMP_MAXSIZE.usual, {
    min: 1,
    max: IDMP_MAXSIZE.max,
    does: 'Ids of XADD IDMP that a new stream remembers for each producer.',
  }),
};
