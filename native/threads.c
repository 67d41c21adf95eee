/*
 * Changes the scheduling policy of a thread (src/programs/daemon/cache-server.ts). Node has no function for that.
 *
 * It uses `syscall`, because musl's sched_setscheduler does nothing.
 */
#define _GNU_SOURCE
#include "values.h"

#include <errno.h>
#include <sched.h>
#include <sys/syscall.h>
#include <unistd.h>

/* Returns 0 or a negative errno. Changes only a thread of this process that has the default policy. */
static napi_value makeBatch(napi_env env, napi_callback_info info) {
  size_t count = 1;
  napi_value argument;
  napi_get_cb_info(env, info, &count, &argument, NULL, NULL);
  long thread = integer(env, argument);
  if (thread <= 0 || thread > INT32_MAX) return number(env, -EINVAL);
  /* Signal 0 only checks the thread. The /proc of another PID namespace lists numbers that mean other processes here. */
  if (syscall(SYS_tgkill, (long)getpid(), thread, 0L) < 0) return number(env, -errno);
  if (syscall(SYS_sched_getscheduler, thread) != SCHED_OTHER) return number(env, 0);
  struct sched_param parameters = {0};
  return number(env, syscall(SYS_sched_setscheduler, thread, (long)SCHED_BATCH, &parameters) < 0 ? -errno : 0);
}

__attribute__((visibility("default"))) napi_value napi_register_module_v1(napi_env env, napi_value exports) {
  napi_property_descriptor methods[] = {{.utf8name = "makeBatch", .method = makeBatch}};
  napi_define_properties(env, exports, 1, methods);
  return exports;
}
