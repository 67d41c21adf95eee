/*
 * Changes the scheduling policy of a thread (src/programs/daemon/cache-server.ts), and starts the process anew with another number
 * of threads (src/programs/daemon/thread-count.ts). Node 20 has no function for either.
 *
 * It uses `syscall`, because musl's sched_setscheduler does nothing.
 */
#define _GNU_SOURCE
#include "values.h"

#include <errno.h>
#include <fcntl.h>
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

#define WORDS_MAX 4096

/* Replaces the process, or returns a negative errno. Takes the path and all arguments as bytes, with a 0 after each. */
static napi_value execute(napi_env env, napi_callback_info info) {
  size_t count = 1, length = 0, used = 0;
  napi_value argument;
  napi_get_cb_info(env, info, &count, &argument, NULL, NULL);
  char *bytes = elements(env, argument, napi_uint8_array, &length);
  if (bytes == NULL || bytes[length - 1] != 0) return number(env, -EINVAL);
  char *words[WORDS_MAX + 1];
  for (size_t at = 0; at < length; at++) {
    if (at > 0 && bytes[at - 1] != 0) continue;
    if (used == WORDS_MAX) return number(env, -E2BIG);
    words[used++] = bytes + at;
  }
  words[used] = NULL;
  /* Node has marked the standard streams to be closed. */
  for (long fd = 0; fd <= STDERR_FILENO; fd++) syscall(SYS_fcntl, fd, (long)F_SETFD, 0L);
  execv(words[0], words + 1);
  return number(env, -errno);
}

__attribute__((visibility("default"))) napi_value napi_register_module_v1(napi_env env, napi_value exports) {
  napi_property_descriptor methods[] = {{.utf8name = "makeBatch", .method = makeBatch},
                                        {.utf8name = "execute", .method = execute}};
  napi_define_properties(env, exports, 2, methods);
  return exports;
}
