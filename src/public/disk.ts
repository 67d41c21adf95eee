export { DiskCrash, type DiskOperation } from '../disk/disk-faults';
export { SimulatedDisk, type DiskOptions } from '../disk/simulated-disk';
