/* Values of JavaScript, for all addons. */
#define NAPI_VERSION 8
#include <node_api.h>

static napi_value number(napi_env env, int32_t value) {
  napi_value result = NULL;
  napi_create_int32(env, value, &result);
  return result;
}

/* -1 if the value is not a number. */
__attribute__((unused)) static int64_t integer(napi_env env, napi_value value) {
  int64_t result;
  return napi_get_value_int64(env, value, &result) == napi_ok ? result : -1;
}

/* The memory of a typed array of this type; NULL if the value is anything else, empty or detached. */
__attribute__((unused)) static void *elements(napi_env env, napi_value value, napi_typedarray_type wanted,
                                              size_t *length) {
  napi_typedarray_type type;
  void *data;
  if (napi_get_typedarray_info(env, value, &type, length, &data, NULL, NULL) != napi_ok) return NULL;
  return type == wanted && *length > 0 ? data : NULL;
}
