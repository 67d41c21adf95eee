/*
 * Returns the memory of a buffer to the operating system, for which Node has no function. See src/base/discard.ts.
 */
#define _GNU_SOURCE
#include "values.h"

#include <errno.h>
#include <sys/mman.h>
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

__attribute__((visibility("default"))) napi_value napi_register_module_v1(napi_env env, napi_value exports) {
  napi_property_descriptor methods[] = {
      {.utf8name = "dropPages", .method = dropPages},
      {.utf8name = "trimMalloc", .method = trimMalloc},
  };
  napi_define_properties(env, exports, 2, methods);
  return exports;
}
