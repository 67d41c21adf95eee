/**
 * Turns bytes from a node, such as a key, into text that is safe on a page and in a terminal.
 */
import { keyText } from '../../analysis';

/**
 * @param bytes one character per byte
 * @param isCut the node has left out the end
 */
export function shownText(bytes: string, isCut = false): string {
  return keyText(Buffer.from(bytes, 'latin1'), isCut);
}
