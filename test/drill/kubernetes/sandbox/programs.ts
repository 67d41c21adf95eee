/** Runs a program to its end. */
import { execFile } from 'node:child_process';

const OUTPUT_BYTES_MAX = 64 << 20;

export interface ProgramOptions {
  readonly input?: string | undefined;
  readonly cwd?: string;
  readonly env?: NodeJS.ProcessEnv;
}

/** Resolves with the standard output. If the program fails, the error has the command and both outputs. */
export function outputOf(command: readonly string[], { input, ...options }: ProgramOptions = {}): Promise<string> {
  return new Promise((resolve, reject) => {
    const child = execFile(
      command[0],
      command.slice(1),
      { ...options, maxBuffer: OUTPUT_BYTES_MAX },
      (error, output) => (error === null ? resolve(output) : reject(new Error(`${error.message}${output}`.trim()))),
    );
    // A program may end without reading its input. Its exit status says whether that is a failure.
    child.stdin?.on('error', () => {}).end(input);
  });
}
