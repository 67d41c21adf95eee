/**
 * acl: users and their permissions, in the rules of Redis 7.2. Names, rules and passwords have one character per byte.
 */
export { ADMIN_USER, Users } from './users';
export { hashOf, User } from './user';
export { KeyScopes } from './key-scopes';
export { AccessControl } from './access-control';
export { audienceOf } from './key-events';
export { aclHandlers } from './handlers';
export { ACCESS_SETTINGS } from './settings';
export { ACCESS_LEVELS, commandRulesOf, describeUser, rulesOf, type AccessLevel, type UserDescription } from './levels';
export { Guest } from './users';
export {
  LIMIT_RULE_NAMES,
  limitsKeys,
  ONLY_AT_DATA_NODES,
  rulesOfLimits,
  type UserLimits,
  type WhenFull,
} from './limits';
export { overUserLimit, type Admission } from './client-limits';
export { DELAY_MS_MAX, DELAY_MS_MIN, isFreeOfRate, isNameFreeOfRate, Rate } from './rate';
