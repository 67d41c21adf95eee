/**
 * disk: a disk in memory that can crash and fail. The nodes of the test kit keep their files on it.
 */
export { DiskCrash, type DiskOperation } from './disk-faults';
export { SimulatedDisk, type DiskOptions } from './simulated-disk';
