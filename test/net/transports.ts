export const HAS_ADDON = process.platform === 'linux' && ['x64', 'arm64'].includes(process.arch);

/** The transports that run on this machine. */
export const TRANSPORTS = HAS_ADDON ? (['node', 'native'] as const) : (['node'] as const);
