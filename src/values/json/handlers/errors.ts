/** The error replies of the JSON commands. They have Redis' words, and so several lack the code ERR. */

export const NOT_A_DOCUMENT = 'Existing key has wrong Redis type';
export const NO_KEY = "ERR could not perform this operation on a key that doesn't exist";
export const NO_PATH = 'ERR Path does not exist';
export const NO_ARRAY = `${NO_PATH} or not an array`;
export const NO_OBJECT = `${NO_PATH} or not an object`;
export const NO_STRING = `${NO_PATH} or not a string`;
export const NO_BOOLEAN = `${NO_PATH} or not a bool`;
export const NO_NUMBER = `${NO_PATH} or does not contains a number`;
export const EXPECTED_ARRAY = 'WRONGTYPE wrong type of path value - expected array';
export const EXPECTED_OBJECT = 'WRONGTYPE wrong type of path value - expected object';
export const EXPECTED_STRING = 'WRONGTYPE wrong type of path value - expected string';
export const NOT_AT_ROOT = 'ERR new objects must be created at the root';
export const TOO_DEEP = 'ERR recursion limit exceeded';
export const BAD_UTF8 = "Couldn't parse as UTF-8 string";
export const BAD_INTEGER = "Couldn't parse as integer";
export const BAD_REPLY_FORMAT = 'ERR wrong reply format';
export const FORMAT_NEEDS_RESP3 = 'ERR FORMAT argument is not supported on RESP2';
