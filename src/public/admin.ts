export { AdminNode } from '../platform/admin/admin-node';
export { adminSettings, type AdminSettings } from '../platform/admin/settings';
