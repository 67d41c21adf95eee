/** Simulation: disks, networks, clocks and clusters that a seed decides, and the checks of what they promise. */
export { DiskCrash, SimulatedDisk, type Deed, type DiskOperation, type DiskOptions } from '../sim/disk';
export { isLinearizable, type RegisterOperation } from '../sim/linearizability';
export { SimulatedMachine } from '../sim/simulated-machine';
export { FAIR_WEATHER, SimulatedNetwork, type NetworkWeather } from '../sim/simulated-network';
export { SimulatedTime, type Planned } from '../sim/simulated-time';
export { PROBES, simulate, STAGES, type Stage, type Verdict } from '../sim/simulation';
export { Violation } from '../sim/violation';
