/** call: all that the handler of a data command needs, without the rest of the node. */
export { Blocking, NO_KEYS, Parked, type BlockingSession } from './blocking';
export { BRIEF_BYTES_MAX, BRIEF_ELEMENTS_MAX, Call, WRONG, type DataSession, type Handler } from './call';
export { replyScan } from './collection-scan';
export {
  EXACTLY,
  KEEPTTL,
  MAXLEN,
  propagateAs,
  propagateDeletion,
  propagateExpiry,
  propagateInParts,
  propagatePop,
  propagateString,
  PXAT,
  SET,
  writeTime,
} from './effects';
export {
  BIT_OFFSET_OUT_OF_RANGE,
  COUNT_NOT_POSITIVE,
  invalidExpireTime,
  LIMIT_NEGATIVE,
  NO_SUCH_KEY,
  NOT_A_COUNT,
  NOT_A_FLOAT,
  NOT_POSITIVE,
  NUMKEYS_NOT_POSITIVE,
  WOULD_OVERFLOW,
  WRONG_TYPE,
} from './error-replies';
export { floatSum } from './float-sum';
export { KeyEvents, type KeyOrder } from './key-events';
export { KeyQueues, type KeyOwner } from './key-queues';
export { FETCHED_KEYS_MIN, memberAt, visitKeys } from './many-keys';
export { replyRandomElements, replyRandomName, replyRandomPairs, sample } from './sampling';
export { NamePattern, parseCursor, ScanOptions } from './scan-arguments';
