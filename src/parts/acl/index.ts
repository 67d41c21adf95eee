/**
 * acl: users and their permissions, in the rules of Redis 7.2. Names, rules and passwords have one character per byte.
 */
export { ADMIN_USER, Users } from './users';
export { User } from './user';
export { KeyScopes } from './key-scopes';
export { AccessControl } from './access-control';
export { audienceOf } from './key-events';
export { aclHandlers } from './handlers';
export { ACCESS_SETTINGS } from './settings';
export { ACCESS_LEVELS, commandRulesOf, describeUser, rulesOf, type AccessLevel, type UserDescription } from './levels';
export { Guest } from './users';
