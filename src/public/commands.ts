export { commands } from '../commands/catalogue';
export { FLAG_ADMIN, FLAG_BLOCKING, FLAG_DENYOOM, FLAG_PUBSUB, FLAG_READONLY, FLAG_WRITE } from '../commands/flags';
export { keysOfCommand } from '../commands/words';
export type { CommandSpec, CommandTable } from '../commands/table';
