#!/usr/bin/env node
/**
 * cachectl: the command line of the control plane. It sends each command to the first config server of a list
 * that can answer. A change is applied once, even if it has to be sent several times.
 */
import { runCommandLine } from '../src/programs/ctl/main';

await runCommandLine('cachectl');
