/**
 * importing: what cachectl and cache-admin share to lead a dual write: the given server, its check, and the progress.
 */
export { accessFinding, isObstacle, leftToMirror, LOGIN_REFUSED, survey, tryAccess } from './import/check';
export {
  asRunning,
  givenServer,
  passwordVariableOf,
  replacesAccess,
  wordsOfAdditions,
  type Additions,
  type GivenServer,
} from './import/given';
export {
  CANNOT_DEPLOY,
  isInSync,
  NO_MIRROR,
  Progress,
  remedyOf,
  whyNotSwitched,
  type Running,
} from './import/progress';
