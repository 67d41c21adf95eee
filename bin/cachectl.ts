#!/usr/bin/env node
/**
 * cachectl: the command line of the control plane. It sends each command to the first config server of a list
 * that can answer. A change is applied once, even if it has to be sent several times.
 */
import { realTimers } from '../src/base';
import { useNameCache } from '../src/net';
import { runProgram } from '../src/programs/ctl/program';
import { processTerminal } from '../src/programs/ctl/terminal';

// The title replaces the arguments in the list of processes, where a password would stand during a whole import.
if (process.argv.slice(2).some((word) => /^--(password|token)|:\/\/.*[@?]/s.test(word))) process.title = 'cachectl';
// The first process of a container ignores the signals for which it has no handler.
if (process.pid === 1) process.on('SIGTERM', () => process.exit(143)).on('SIGINT', () => process.exit(130));
useNameCache(realTimers, true);
const exitCode = await runProgram(process.argv.slice(2), processTerminal());
// Abandoned connection attempts would keep the process alive until the operating system gives them up too.
process.stdout.write('', () => process.exit(exitCode));
