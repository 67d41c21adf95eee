export { Users } from '../parts/acl/users';
export { type Denial, type Selector } from '../parts/acl/selector';
export { User } from '../parts/acl/user';
export { AccessControl } from '../parts/acl/access-control';
export { aclHandlers } from '../parts/acl/handlers';
export { ACCESS_SETTINGS } from '../parts/acl/settings';
export { parseAclFile } from '../parts/acl/acl-file';
