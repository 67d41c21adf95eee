/*
 * Returns the memory of a buffer to the operating system, and tells what a socket takes. Node has no function for either.
 * See src/base/discard.ts and src/net/socket-buffers.ts.
 */
#define _GNU_SOURCE
#include "values.h"

#include <errno.h>
#include <linux/sock_diag.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <unistd.h>

/* Frees the pages that lie completely within a Uint8Array. They read as zeros afterwards. Returns 0 or a negative errno. */
static napi_value dropPages(napi_env env, napi_callback_info info) {
  size_t count = 1, length;
  napi_value argument;
  napi_get_cb_info(env, info, &count, &argument, NULL, NULL);
  void *bytes = elements(env, argument, napi_uint8_array, &length);
  if (bytes == NULL) return number(env, -EINVAL);
  uintptr_t mask = (uintptr_t)getpagesize() - 1;
  uintptr_t start = ((uintptr_t)bytes + mask) & ~mask;
  uintptr_t end = ((uintptr_t)bytes + length) & ~mask;
  return number(env, start < end && madvise((void *)start, end - start, MADV_DONTNEED) < 0 ? -errno : 0);
}

/* musl lacks this function, and does not need it. */
extern int malloc_trim(size_t pad) __attribute__((weak));

/* Frees the pages that malloc keeps for later. */
static napi_value trimMalloc(napi_env env, napi_callback_info info) {
  return number(env, malloc_trim == NULL ? 0 : malloc_trim(0));
}

/* Changes V8's count of the memory outside its heap, by the first number of bytes less the second. */
static napi_value countExternal(napi_env env, napi_callback_info info) {
  size_t count = 2;
  napi_value arguments[2];
  napi_get_cb_info(env, info, &count, arguments, NULL, NULL);
  int64_t added = integer(env, arguments[0]), removed = integer(env, arguments[1]), total;
  if (added < 0 || removed < 0) return number(env, -EINVAL);
  return number(env, napi_adjust_external_memory(env, added - removed, &total) == napi_ok ? 0 : -EINVAL);
}

/* Writes the memory of a socket's send queue and receive queue into an Int32Array. Returns 0 or a negative errno. */
static napi_value socketBytes(napi_env env, napi_callback_info info) {
  size_t count = 2, length;
  napi_value arguments[2];
  napi_get_cb_info(env, info, &count, arguments, NULL, NULL);
  uint32_t *sizes = elements(env, arguments[1], napi_int32_array, &length);
  if (sizes == NULL || length < 2) return number(env, -EINVAL);
  uint32_t all[SK_MEMINFO_VARS];
  socklen_t size = sizeof all;
  if (getsockopt((int)integer(env, arguments[0]), SOL_SOCKET, SO_MEMINFO, all, &size) < 0) return number(env, -errno);
  /* TCP counts in the first of these fields, and a unix socket in the second. */
  sizes[0] = all[SK_MEMINFO_WMEM_QUEUED] > 0 ? all[SK_MEMINFO_WMEM_QUEUED] : all[SK_MEMINFO_WMEM_ALLOC];
  sizes[1] = all[SK_MEMINFO_RMEM_ALLOC];
  return number(env, 0);
}

/* Fixes the size of a socket's receive buffer. Returns 0 or a negative errno. */
static napi_value limitReceiving(napi_env env, napi_callback_info info) {
  size_t count = 2;
  napi_value arguments[2];
  napi_get_cb_info(env, info, &count, arguments, NULL, NULL);
  /* Linux doubles the number. */
  int half = (int)(integer(env, arguments[1]) / 2);
  int result = setsockopt((int)integer(env, arguments[0]), SOL_SOCKET, SO_RCVBUF, &half, sizeof half);
  return number(env, result < 0 ? -errno : 0);
}

/* Makes a socket drop its unsent bytes when it is closed. Returns 0 or a negative errno. */
static napi_value dropOnClose(napi_env env, napi_callback_info info) {
  size_t count = 1;
  napi_value argument;
  napi_get_cb_info(env, info, &count, &argument, NULL, NULL);
  struct linger none = {.l_onoff = 1, .l_linger = 0};
  return number(env, setsockopt((int)integer(env, argument), SOL_SOCKET, SO_LINGER, &none, sizeof none) < 0 ? -errno : 0);
}

__attribute__((visibility("default"))) napi_value napi_register_module_v1(napi_env env, napi_value exports) {
  napi_property_descriptor methods[] = {
      {.utf8name = "dropPages", .method = dropPages},
      {.utf8name = "trimMalloc", .method = trimMalloc},
      {.utf8name = "countExternal", .method = countExternal},
      {.utf8name = "socketBytes", .method = socketBytes},
      {.utf8name = "limitReceiving", .method = limitReceiving},
      {.utf8name = "dropOnClose", .method = dropOnClose},
  };
  napi_define_properties(env, exports, sizeof methods / sizeof *methods, methods);
  return exports;
}
