/**
 * Encodes a command as a message of its own, which is sent once or kept as a constant.
 *
 * This file imports nothing, so that it bundles alone, also for a browser.
 */
export type CommandArgument = string | number | Uint8Array;

/**
 * Encodes a command, such as `['SET', 'visits', 1]`, into a new Buffer. Numbers must be safe integers or finite. In a
 * browser, the result is a plain Uint8Array.
 */
export function encodeCommand(args: readonly CommandArgument[]): Buffer {
  const hasBuffer = typeof Buffer === 'function';
  if (!hasBuffer) args = args.map((arg) => (typeof arg === 'object' ? arg : new TextEncoder().encode(String(arg))));
  let bytes = digitsOf(args.length) + 3;
  for (const arg of args) {
    const length = lengthOf(arg);
    bytes += digitsOf(length) + length + 5;
  }
  const message = hasBuffer ? Buffer.allocUnsafe(bytes) : (new Uint8Array(bytes) as Buffer);
  let at = writeCount(message, 0, '*', args.length);
  for (const arg of args) {
    const length = lengthOf(arg);
    at = writeCount(message, at, '$', length);
    if (typeof arg === 'object') message.set(arg, at);
    else message.write(String(arg), at);
    at = endLine(message, at + length);
  }
  return message;
}

function lengthOf(arg: CommandArgument): number {
  return typeof arg === 'object' ? arg.length : Buffer.byteLength(String(arg));
}

function digitsOf(count: number): number {
  let digits = 1;
  for (let limit = 10; count >= limit; limit *= 10) digits++;
  return digits;
}

function writeCount(target: Uint8Array, at: number, type: string, count: number): number {
  const last = at + digitsOf(count);
  target[at] = type.charCodeAt(0);
  for (let i = last; i > at; i--, count = Math.floor(count / 10)) target[i] = 48 + (count % 10);
  return endLine(target, last + 1);
}

function endLine(target: Uint8Array, at: number): number {
  target[at] = 13;
  target[at + 1] = 10;
  return at + 2;
}
