export { type HostFunction, type SandboxInput, type SandboxOutput } from '../lua/host-values';
export { Sandbox, type SandboxOptions, type SandboxScript } from '../lua/sandbox';
