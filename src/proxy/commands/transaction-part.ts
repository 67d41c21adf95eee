export type { Transaction as TransactionPart } from './transaction';
