export { Users } from '../acl/users';
export { type Denial, type Selector } from '../acl/selector';
export { User } from '../acl/user';
export { AccessControl } from '../acl/access-control';
export { aclHandlers } from '../acl/handlers';
export { ACCESS_SETTINGS } from '../acl/settings';
export { parseAclFile } from '../acl/acl-file';
