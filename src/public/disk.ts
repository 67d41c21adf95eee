export { DiskCrash, type DiskOperation } from '../testing/disk/disk-faults';
export { SimulatedDisk, type DiskOptions } from '../testing/disk/simulated-disk';
