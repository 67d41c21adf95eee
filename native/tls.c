/*
 * TLS for the native transport: turns received bytes into plain text, and plain text into records.
 *
 * It does no I/O and contains no cryptography: it calls the OpenSSL of the Node process, as node:tls does.
 * src/net/native/tls-addon.ts documents each function. It is a file of its own, so that sockets.c also loads in a Node
 * whose OpenSSL is not visible to addons.
 *
 * What always holds:
 * - No function keeps a pointer to memory of JavaScript after it returns, or writes outside of the arrays it was given.
 * - JavaScript refers to contexts and sessions by numbers, which are checked.
 * - OpenSSL's queue of errors is empty when a function returns, because node:tls reads the same queue.
 */
#include "values.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <stdlib.h>
#include <string.h>

#define ARGUMENTS_MAX 11

enum { FAILED = -1, HANDSHAKING, OPEN, ENDED };

/* A context, a session, or neither. */
typedef struct {
  SSL_CTX *context;
  SSL *session;
  /* Why the session has failed: a constant of OpenSSL or of this file. */
  const char *failure;
  int32_t nextFree;
} Handle;

/* Memory of JavaScript during one call. `at` bytes of it are read or written. */
typedef struct {
  uint8_t *bytes;
  size_t at, end;
} Range;

/* One for each thread of JavaScript. */
typedef struct {
  BIO_METHOD *method;
  Range input, output;
  Handle *handles;
  int32_t handleCount, firstFree;
} Codec;

/* `handle` is that of the first argument; NULL if this is not the number of one. */
typedef struct {
  Codec *codec;
  napi_value values[ARGUMENTS_MAX];
  Handle *handle;
} Call;

static void readCall(napi_env env, napi_callback_info info, size_t count, Call *call) {
  napi_get_cb_info(env, info, &count, call->values, NULL, (void **)&call->codec);
  int64_t id = integer(env, call->values[0]);
  call->handle = id >= 0 && id < call->codec->handleCount ? &call->codec->handles[id] : NULL;
}

/* ── handles ── */

/* Takes over a context or a session, and returns its number. Frees it if there is no memory. May move all handles. */
static int32_t addHandle(Codec *codec, Handle handle) {
  if (codec->firstFree == codec->handleCount) {
    int32_t count = 2 * codec->handleCount + 64;
    Handle *handles = realloc(codec->handles, (size_t)count * sizeof *handles);
    if (handles == NULL) {
      SSL_CTX_free(handle.context);
      SSL_free(handle.session);
      return FAILED;
    }
    for (int32_t id = codec->handleCount; id < count; id++) handles[id] = (Handle){.nextFree = id + 1};
    codec->handles = handles;
    codec->handleCount = count;
  }
  int32_t id = codec->firstFree;
  codec->firstFree = codec->handles[id].nextFree;
  codec->handles[id] = handle;
  return id;
}

static void removeHandle(Codec *codec, Handle *handle) {
  if (handle == NULL || (handle->context == NULL && handle->session == NULL)) return;
  SSL_CTX_free(handle->context);
  SSL_free(handle->session);
  *handle = (Handle){.nextFree = codec->firstFree};
  codec->firstFree = (int32_t)(handle - codec->handles);
}

static napi_value freeHandle(napi_env env, napi_callback_info info) {
  Call call;
  readCall(env, info, 1, &call);
  removeHandle(call.codec, call.handle);
  return NULL;
}

/* ── contexts ── */

/* The text of an array that ends with a zero byte; NULL for any other value. */
static const char *text(napi_env env, napi_value value) {
  size_t length;
  const char *bytes = elements(env, value, napi_uint8_array, &length);
  return bytes != NULL && length <= INT32_MAX && bytes[length - 1] == 0 ? bytes : NULL;
}

/* Without a password of its own, OpenSSL would ask for one on the terminal. */
#define READ_PEM(read, bio) read(bio, NULL, NULL, "")

/* A client may have neither a certificate nor a key. */
static bool useChain(SSL_CTX *context, BIO *pem) {
  if (BIO_eof(pem)) return true;
  X509 *certificate = READ_PEM(PEM_read_bio_X509, pem);
  bool isUsed = certificate != NULL && SSL_CTX_use_certificate(context, certificate) == 1;
  X509_free(certificate);
  while (isUsed && (certificate = READ_PEM(PEM_read_bio_X509, pem)) != NULL) {
    isUsed = SSL_CTX_add1_chain_cert(context, certificate) == 1;
    X509_free(certificate);
  }
  return isUsed;
}

static bool useKey(SSL_CTX *context, BIO *pem) {
  if (BIO_eof(pem)) return true;
  EVP_PKEY *key = READ_PEM(PEM_read_bio_PrivateKey, pem);
  bool isUsed = key != NULL && SSL_CTX_use_PrivateKey(context, key) == 1;
  EVP_PKEY_free(key);
  return isUsed;
}

static bool useAuthorities(SSL_CTX *context, BIO *pem) {
  bool isUsed = true;
  for (X509 *authority; isUsed && (authority = READ_PEM(PEM_read_bio_X509, pem)) != NULL; X509_free(authority)) {
    isUsed = X509_STORE_add_cert(SSL_CTX_get_cert_store(context), authority) == 1 &&
             SSL_CTX_add_client_CA(context, authority) == 1;
  }
  return isUsed;
}

static bool useParameters(SSL_CTX *context, BIO *pem) {
  if (BIO_eof(pem)) return true;
  EVP_PKEY *parameters = PEM_read_bio_Parameters(pem, NULL);
  if (parameters != NULL && SSL_CTX_set0_tmp_dh_pkey(context, parameters) == 1) return true;
  EVP_PKEY_free(parameters);
  return false;
}

static bool usePem(SSL_CTX *context, const char *pem, bool (*use)(SSL_CTX *, BIO *)) {
  BIO *bio = pem == NULL ? NULL : BIO_new_mem_buf(pem, -1);
  bool isUsed = bio != NULL && use(context, bio);
  BIO_free(bio);
  return isUsed;
}

static bool configure(napi_env env, SSL_CTX *context, napi_value *values) {
  int64_t minVersion = integer(env, values[0]), maxVersion = integer(env, values[1]);
  int64_t options = integer(env, values[2]), verifyMode = integer(env, values[3]), seconds = integer(env, values[4]);
  const char *ciphers = text(env, values[5]), *suites = text(env, values[6]);
  if ((minVersion | maxVersion | options | verifyMode | seconds) < 0 || ciphers == NULL || suites == NULL) return false;
  SSL_CTX_set_options(context, (uint64_t)options | SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION);
  /* An idle session would otherwise keep 34 KB of buffers. */
  SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS);
  SSL_CTX_set_verify(context, (int)verifyMode & (SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT), NULL);
  /* Sessions are resumed by tickets only. With client certificates, that needs a name for the context. */
  SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
  SSL_CTX_set_session_id_context(context, (const uint8_t *)"slotcache", sizeof "slotcache");
  /* 0 means the default, as in node:tls. */
  if (seconds > 0) SSL_CTX_set_timeout(context, seconds & INT32_MAX);
  /* The list of ciphers comes first, because it can change the security level for the certificate. */
  return SSL_CTX_set_min_proto_version(context, minVersion & UINT16_MAX) == 1 &&
         SSL_CTX_set_max_proto_version(context, maxVersion & UINT16_MAX) == 1 &&
         SSL_CTX_set_cipher_list(context, ciphers) == 1 && SSL_CTX_set_ciphersuites(context, suites) == 1 &&
         usePem(context, text(env, values[7]), useChain) && usePem(context, text(env, values[8]), useKey) &&
         usePem(context, text(env, values[9]), useAuthorities) &&
         usePem(context, text(env, values[10]), useParameters);
}

static napi_value createContext(napi_env env, napi_callback_info info) {
  Call call;
  readCall(env, info, ARGUMENTS_MAX, &call);
  SSL_CTX *context = SSL_CTX_new(TLS_method());
  bool isUsable = context != NULL && configure(env, context, call.values);
  ERR_clear_error();
  if (!isUsable) SSL_CTX_free(context);
  return number(env, isUsable ? addHandle(call.codec, (Handle){.context = context}) : FAILED);
}

/* ── how OpenSSL reads and writes: from `input`, and to `output` ── */

static int readInput(BIO *bio, char *to, size_t wanted, size_t *count) {
  Range *input = &((Codec *)BIO_get_data(bio))->input;
  size_t left = input->end - input->at;
  *count = wanted < left ? wanted : left;
  BIO_clear_retry_flags(bio);
  if (*count == 0) {
    BIO_set_retry_read(bio);
    return 0;
  }
  memcpy(to, input->bytes + input->at, *count);
  input->at += *count;
  return 1;
}

/* If the output is full, the session fails. */
static int writeOutput(BIO *bio, const char *from, size_t length, size_t *count) {
  Range *output = &((Codec *)BIO_get_data(bio))->output;
  BIO_clear_retry_flags(bio);
  *count = 0;
  if (length == 0 || length > output->end - output->at) return 0;
  memcpy(output->bytes + output->at, from, length);
  output->at += *count = length;
  return 1;
}

static long control(BIO *bio, int command, long argument, void *pointer) { return command == BIO_CTRL_FLUSH; }

/* ── sessions ── */

static napi_value openSession(napi_env env, napi_callback_info info) {
  Call call;
  readCall(env, info, 1, &call);
  if (call.handle == NULL || call.handle->context == NULL) return number(env, FAILED);
  SSL *session = SSL_new(call.handle->context);
  BIO *bio = session == NULL ? NULL : BIO_new(call.codec->method);
  if (bio == NULL) {
    SSL_free(session);
    ERR_clear_error();
    return number(env, FAILED);
  }
  BIO_set_data(bio, call.codec);
  SSL_set_bio(session, bio, bio);
  SSL_set_accept_state(session);
  return number(env, addHandle(call.codec, (Handle){.session = session}));
}

/* A whole array. Its `bytes` are NULL if the value is not one. */
static Range arrayOf(napi_env env, napi_value value) {
  Range range = {0};
  range.bytes = elements(env, value, napi_uint8_array, &range.end);
  return range.bytes != NULL && range.end <= INT32_MAX ? range : (Range){0};
}

/* The range of three arguments: array, start, end. Its `bytes` are NULL if they are invalid, or if it is empty. */
static Range rangeOf(napi_env env, napi_value *values) {
  Range range = arrayOf(env, values[0]);
  int64_t start = integer(env, values[1]), end = integer(env, values[2]);
  if (start < 0 || start >= end || (uint64_t)end > range.end) return (Range){0};
  return (Range){range.bytes, (size_t)start, (size_t)end};
}

/* Begins a call of OpenSSL. Returns NULL if there is no session, or if it has failed: then it must not be used again. */
static SSL *begin(Call *call, Range input, Range output) {
  if (call->handle == NULL || call->handle->session == NULL || call->handle->failure != NULL) return NULL;
  call->codec->input = input;
  call->codec->output = output;
  if (ERR_peek_error() != 0) ERR_clear_error();
  return call->handle->session;
}

/* Ends such a call. Returns the number of bytes in the output. */
static int32_t finish(Codec *codec) {
  int32_t count = (int32_t)codec->output.at;
  codec->input = codec->output = (Range){0};
  return count;
}

static int32_t fail(Handle *handle) {
  long verdict = SSL_get_verify_result(handle->session);
  handle->failure =
      verdict == X509_V_OK ? ERR_reason_error_string(ERR_peek_error()) : X509_verify_cert_error_string(verdict);
  if (handle->failure == NULL) handle->failure = "unknown error";
  ERR_clear_error();
  return FAILED;
}

/* Reads all of the input. Returns the state of the session. */
static int32_t readRecords(Call *call, SSL *session, Range *plain) {
  const Range *input = &call->codec->input;
  while (input->at < input->end || SSL_pending(session) > 0) {
    size_t count;
    if (plain->at == plain->end) return fail(call->handle);
    if (SSL_read_ex(session, plain->bytes + plain->at, plain->end - plain->at, &count) == 1) {
      plain->at += count;
      continue;
    }
    int error = SSL_get_error(session, 0);
    if (error == SSL_ERROR_ZERO_RETURN) return ENDED;
    if (error != SSL_ERROR_WANT_READ) return fail(call->handle);
  }
  return SSL_is_init_finished(session) ? OPEN : HANDSHAKING;
}

static napi_value decrypt(napi_env env, napi_callback_info info) {
  Call call;
  readCall(env, info, 7, &call);
  Range input = rangeOf(env, call.values + 1), plain = arrayOf(env, call.values[4]);
  size_t words;
  int32_t *counts = elements(env, call.values[6], napi_int32_array, &words);
  if (input.bytes == NULL || counts == NULL || words < 2) return number(env, FAILED);
  counts[0] = counts[1] = 0;
  SSL *session = begin(&call, input, arrayOf(env, call.values[5]));
  if (session == NULL) return number(env, FAILED);
  int32_t state = readRecords(&call, session, &plain);
  counts[0] = (int32_t)plain.at;
  counts[1] = finish(call.codec);
  return number(env, state);
}

static napi_value encrypt(napi_env env, napi_callback_info info) {
  Call call;
  readCall(env, info, 5, &call);
  Range plain = rangeOf(env, call.values + 1);
  SSL *session = plain.bytes == NULL ? NULL : begin(&call, (Range){0}, arrayOf(env, call.values[4]));
  if (session == NULL) return number(env, FAILED);
  size_t written;
  bool isWritten = SSL_write_ex(session, plain.bytes + plain.at, plain.end - plain.at, &written) == 1;
  int32_t count = finish(call.codec);
  return number(env, isWritten ? count : fail(call.handle));
}

static napi_value greet(napi_env env, napi_callback_info info) {
  Call call;
  readCall(env, info, 2, &call);
  SSL *session = begin(&call, (Range){0}, arrayOf(env, call.values[1]));
  if (session == NULL) return number(env, FAILED);
  bool isWritten = SSL_in_before(session);
  if (isWritten) {
    SSL_set_connect_state(session);
    /* No context can turn this check off. */
    SSL_set_verify(session, SSL_VERIFY_PEER, NULL);
    isWritten = SSL_get_error(session, SSL_do_handshake(session)) == SSL_ERROR_WANT_READ;
  }
  int32_t count = finish(call.codec);
  return number(env, isWritten ? count : fail(call.handle));
}

static napi_value notifyClose(napi_env env, napi_callback_info info) {
  Call call;
  readCall(env, info, 2, &call);
  SSL *session = begin(&call, (Range){0}, arrayOf(env, call.values[1]));
  if (session == NULL) return number(env, 0);
  SSL_shutdown(session);
  ERR_clear_error();
  return number(env, finish(call.codec));
}

static napi_value failureOf(napi_env env, napi_callback_info info) {
  Call call;
  readCall(env, info, 1, &call);
  const char *failure = call.handle == NULL ? NULL : call.handle->failure;
  napi_value result = NULL;
  napi_create_string_latin1(env, failure == NULL ? "invalid call" : failure, NAPI_AUTO_LENGTH, &result);
  return result;
}

/* ── the module ── */

/* The worker or the process ends. JavaScript does not run again. */
static void stop(void *data) {
  Codec *codec = data;
  for (int32_t id = 0; id < codec->handleCount; id++) removeHandle(codec, &codec->handles[id]);
  BIO_meth_free(codec->method);
  free(codec->handles);
  free(codec);
}

__attribute__((visibility("default"))) napi_value napi_register_module_v1(napi_env env, napi_value exports) {
  Codec *codec = calloc(1, sizeof *codec);
  if (codec == NULL || (codec->method = BIO_meth_new(BIO_TYPE_SOURCE_SINK, "slotcache")) == NULL) {
    free(codec);
    napi_throw_error(env, NULL, "out of memory");
    return NULL;
  }
  BIO_meth_set_read_ex(codec->method, readInput);
  BIO_meth_set_write_ex(codec->method, writeOutput);
  BIO_meth_set_ctrl(codec->method, control);
  napi_add_env_cleanup_hook(env, stop, codec);
#define METHOD(name, function) {.utf8name = name, .method = function, .attributes = napi_enumerable, .data = codec}
  napi_property_descriptor methods[] = {
      METHOD("context", createContext), METHOD("open", openSession),        METHOD("decrypt", decrypt),
      METHOD("encrypt", encrypt),       METHOD("notifyClose", notifyClose), METHOD("failure", failureOf),
      METHOD("free", freeHandle),       METHOD("greet", greet),
  };
  napi_define_properties(env, exports, sizeof methods / sizeof *methods, methods);
  return exports;
}
