/**
 * A client that sends inline commands and keeps what it receives as text, for tests of pushes and of their order.
 */
import { connect, type Socket } from 'node:net';
import { expect } from 'vitest';

export class TextClient {
  readonly socket: Socket;
  readonly closed: Promise<unknown>;
  private received = '';

  constructor(port: number) {
    this.socket = connect({ host: '127.0.0.1', port, noDelay: true }).setEncoding('latin1');
    this.socket.on('data', (text: string) => (this.received += text)).on('error', () => undefined);
    this.closed = new Promise((resolve) => this.socket.once('close', resolve));
  }

  /** What has arrived since the last `until`, on one line and without the lengths of bulk strings. */
  get text(): string {
    return this.received
      .replace(/\$\d+\r\n/g, '')
      .replaceAll('\r\n', ' ')
      .trim();
  }

  /** Sends commands, separated by "; ", in one write. */
  send(commands: string): void {
    this.socket.write(`${commands.replaceAll('; ', '\r\n')}\r\n`);
  }

  /** Waits for this text. Returns all that has arrived, and forgets it. */
  async until(expected: string): Promise<string> {
    await expect.poll(() => this.text, { interval: 2, timeout: 8000 }).toContain(expected);
    const { text } = this;
    this.received = '';
    return text;
  }

  ask(commands: string, expected: string): Promise<string> {
    this.send(commands);
    return this.until(expected);
  }
}
