/**
 * disk: a disk in memory that can crash and fail. It is apart from `sim`, so that the test kit need not load the rest.
 */
export { DiskCrash, type DiskOperation } from './disk-faults';
export { SimulatedDisk, type DiskOptions } from './simulated-disk';
