/** The program that runs inside the sandbox. sandbox.ts bundles it, and starts it once for each step. */
import { SCENARIOS } from '../scenarios';
import { startKubernetes } from './components';
import { serveDns } from './dns';
import { loadImages } from './images';
import { requireSandbox } from './namespaces';
import { clearAfterScenario, playScenario } from './play';
import { provideVolumes } from './volumes';

const STEPS: Readonly<Record<string, (...args: string[]) => Promise<unknown>>> = {
  boot: () => startKubernetes([process.execPath, process.argv[1], 'add-ons']),
  'add-ons': () => Promise.all([serveDns(), provideVolumes()]),
  images: loadImages,
  play: (name, namespace, options) => playScenario(SCENARIOS[name].run, namespace, JSON.parse(options)),
  clear: clearAfterScenario,
};

requireSandbox('self');
// The users of pods must be able to read the image, whatever mask the drill was started with.
process.umask(0o022);
const [step, ...args] = process.argv.slice(2);
await STEPS[step](...args);
// A scenario that has failed may have left clients that try to reconnect.
process.exit(0);
