/*
 * flock(2), which Node lacks, for the lock of a directory (src/base/system/lock-file.ts).
 */
#include "values.h"

#include <errno.h>
#include <sys/file.h>

/* Takes a descriptor and an operation of flock. Returns 0 or a negative errno. */
static napi_value lockFile(napi_env env, napi_callback_info info) {
  size_t count = 2;
  napi_value arguments[2];
  napi_get_cb_info(env, info, &count, arguments, NULL, NULL);
  int64_t fd = integer(env, arguments[0]), operation = integer(env, arguments[1]);
  if (fd < 0 || fd > INT32_MAX || operation < 0 || operation > INT32_MAX) return number(env, -EINVAL);
  while (flock((int)fd, (int)operation) < 0)
    if (errno != EINTR) return number(env, -errno);
  return number(env, 0);
}

__attribute__((visibility("default"))) napi_value napi_register_module_v1(napi_env env, napi_value exports) {
  napi_property_descriptor method = {.utf8name = "flock", .method = lockFile};
  napi_define_properties(env, exports, 1, &method);
  return exports;
}
