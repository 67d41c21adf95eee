export { DiskCrash, type DiskOperation } from '../sim/disk/disk-faults';
export { SimulatedDisk, type DiskOptions } from '../sim/disk/simulated-disk';
