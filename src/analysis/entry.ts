/**
 * Entry: what is known about the current key of a file. One object is used for all keys.
 */
import { Bytes } from '../base';
import { STRING_FORM, type Form } from './forms';

/** The file does not say it for this key. */
export const NOT_GIVEN = -1;

export class Entry {
  readonly key = new Bytes();
  database = 0;
  form: Form = STRING_FORM;
  expiryAtMs = NOT_GIVEN;
  idleSeconds = NOT_GIVEN;
  frequency = NOT_GIVEN;
  elements = 0;
  /** The length of a string, or of a collection that is one packed string. Otherwise that of its last string. */
  length = 0;
  /** The length of the string before that one, such as the name of a field. */
  previousLength = 0;
  /** The value is a string that spells an integer. */
  isInteger = false;
  /** The parts of a large collection: its elements, or the nodes of a list or stream. */
  parts = 0;
  /** Of a stream. */
  groups = 0;
  consumers = 0;
  pending = 0;
  /** How many different milliseconds the ids of the pending entries have. */
  pendingTimes = 0;

  /** The memory model sets the rest: the estimate for the parts so far, and their size if they were one listpack. */
  partBytes = 0;
  packedBytes = 0;
  encoding = 0;
  bytes = 0;
}
