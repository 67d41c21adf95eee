/*
 * Returns the memory of a buffer to the operating system or asks for it early, and tells what a socket takes. Node cannot.
 * See src/base/discard.ts and src/net/socket-buffers.ts.
 */
#define _GNU_SOURCE
#include "values.h"

#include <errno.h>
#include <linux/sock_diag.h>
#include <stdlib.h>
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

typedef struct {
  napi_async_work work;
  napi_ref bytes, done;
  uintptr_t start, end;
} Population;

/* In short steps, because no thread can map memory during one. A kernel before 5.14 refuses the first. */
static void populate(napi_env env, void *data) {
  const Population *job = data;
  const uintptr_t step = 256 * 1024;
  for (uintptr_t at = job->start; at < job->end; at += step)
    if (madvise((void *)at, job->end - at < step ? job->end - at : step, MADV_POPULATE_WRITE) < 0) return;
}

static void populated(napi_env env, napi_status status, void *data) {
  Population job = *(Population *)data;
  napi_value done, global;
  free(data);
  napi_get_reference_value(env, job.done, &done);
  napi_delete_reference(env, job.done);
  napi_delete_reference(env, job.bytes);
  napi_delete_async_work(env, job.work);
  if (napi_get_global(env, &global) == napi_ok) napi_call_function(env, global, done, 0, NULL, NULL);
}

/*
 * Lets a thread of Node's pool take the page faults of a Uint8Array, and then calls a function. The content stays as it is,
 * so the array may be used meanwhile. Returns 0 or a negative errno.
 */
static napi_value populateLater(napi_env env, napi_callback_info info) {
  size_t count = 2, length;
  napi_value arguments[2], name;
  napi_valuetype type;
  napi_get_cb_info(env, info, &count, arguments, NULL, NULL);
  void *bytes = elements(env, arguments[0], napi_uint8_array, &length);
  if (bytes == NULL || napi_typeof(env, arguments[1], &type) != napi_ok || type != napi_function) return number(env, -EINVAL);
  Population *job = malloc(sizeof *job);
  if (job == NULL) return number(env, -ENOMEM);
  uintptr_t mask = (uintptr_t)getpagesize() - 1;
  job->start = ((uintptr_t)bytes + mask) & ~mask;
  job->end = ((uintptr_t)bytes + length) & ~mask;
  napi_create_reference(env, arguments[0], 1, &job->bytes);
  napi_create_reference(env, arguments[1], 1, &job->done);
  napi_create_string_utf8(env, "populate", NAPI_AUTO_LENGTH, &name);
  napi_create_async_work(env, NULL, name, populate, populated, job, &job->work);
  napi_queue_async_work(env, job->work);
  return number(env, 0);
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
      {.utf8name = "populateLater", .method = populateLater},
      {.utf8name = "trimMalloc", .method = trimMalloc},
      {.utf8name = "countExternal", .method = countExternal},
      {.utf8name = "socketBytes", .method = socketBytes},
      {.utf8name = "limitReceiving", .method = limitReceiving},
      {.utf8name = "dropOnClose", .method = dropOnClose},
  };
  napi_define_properties(env, exports, sizeof methods / sizeof *methods, methods);
  return exports;
}
