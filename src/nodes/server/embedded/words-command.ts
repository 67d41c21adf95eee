/**
 * WordsCommand: turns the words of a call into a parsed command. Its memory comes from the pool.
 */
import { EMPTY_BUFFER, Output } from '../../../base';
import { CommandParser, NO_LIMITS, writeCommand, type CommandArgument, type ReceivedCommand } from '../../../resp';

/** More than `writeCommand` reserves for the header of a word, or for a whole short one. */
const WORD_BYTES = 128;

export class WordsCommand {
  private readonly out = new Output();
  private readonly parser = new CommandParser(NO_LIMITS);

  /** The result is valid until `release`. */
  encode(words: readonly CommandArgument[]): ReceivedCommand {
    const { out, parser } = this;
    // One chunk must hold it all. A character has up to three bytes, and pages that are not written cost nothing.
    let bytesMax = WORD_BYTES;
    for (const word of words)
      bytesMax += WORD_BYTES + (typeof word === 'number' ? 0 : word.length * (typeof word === 'string' ? 3 : 1));
    out.position = 0;
    out.reserve(bytesMax);
    writeCommand(out, words);
    parser.feed(out.buffer, 0, out.position);
    parser.next();
    return parser;
  }

  release(): void {
    this.parser.feed(EMPTY_BUFFER, 0, 0);
    this.out.clear();
  }
}
