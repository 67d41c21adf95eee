/*
 * The native transport's system calls: non-blocking operations on sockets, and one epoll instance that libuv watches.
 *
 * node:net opens the sockets; `adopt` takes them over. All decisions are in src/net/native, and addon.ts there
 * documents each function. A function returns a negative errno if it fails.
 *
 * What always holds:
 * - No function keeps a pointer to memory of JavaScript after it returns, or writes outside of the array it was given.
 * - No function acts on a descriptor that `adopt` or `accept` has not returned.
 * - Only functions that glibc and musl both have are called. The file is linked against neither.
 */
#define _GNU_SOURCE
#include "values.h"
#include <uv.h>

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#define EVENTS_MAX 1024
#define ARGUMENTS_MAX 4
/* Every read has this much room, so that a shorter result means that the socket is empty. */
#define READ_BYTES (256 * 1024)
/* The keep-alive of libuv: after the idle time, ten probes one second apart. */
#define PROBE_SECONDS 1
#define PROBES 10

/* The bits of a descriptor's state. The first two are also those of an event. */
enum { READ = 1, WRITE = 2, OWNED = 4, LISTENER = 8 };

/* The rows of the tables that `collect` writes and `sendAll` reads. `result` is that of recv or send. */
typedef struct {
  int32_t fd, events, start, result;
} Event;
typedef struct {
  int32_t fd, start, end, result;
} Send;
#define ROW_WORDS 4

/* One for each thread of JavaScript. */
typedef struct {
  napi_env env;
  napi_ref onReady;
  napi_async_cleanup_hook_handle cleanup;
  uv_poll_t *poll;
  int epoll;
  /* By descriptor. */
  uint8_t *states;
  size_t stateCount;
  size_t watchedCount;
} Poller;

/* The arguments of a call. The first one, if it is a number, is a descriptor. */
typedef struct {
  Poller *poller;
  napi_value values[ARGUMENTS_MAX];
  int fd;
} Call;

/* ── values of JavaScript ── */

/* The result of a system call, or the negative errno. Linux transfers less than 2^31 bytes in one call. */
static int32_t resultOf(ssize_t result) { return result < 0 ? -errno : (int32_t)result; }

static void readCall(napi_env env, napi_callback_info info, size_t count, Call *call) {
  napi_get_cb_info(env, info, &count, call->values, NULL, (void **)&call->poller);
  int64_t fd = integer(env, call->values[0]);
  call->fd = fd >= 0 && fd <= INT32_MAX ? (int)fd : -1;
}

static bool isOwned(Poller *poller, int fd) {
  return fd >= 0 && (size_t)fd < poller->stateCount && poller->states[fd] != 0;
}

/* Reads the arguments of a function for a socket of ours. Returns false if the descriptor is any other. */
static bool readSocketCall(napi_env env, napi_callback_info info, size_t count, Call *call) {
  readCall(env, info, count, call);
  return isOwned(call->poller, call->fd);
}

/* ── descriptors ── */

static int setWatched(Poller *poller, int fd, int wanted) {
  int before = poller->states[fd] & (READ | WRITE);
  if (before == wanted) return 0;
  struct epoll_event event = {.events = (wanted & READ ? EPOLLIN : 0) | (wanted & WRITE ? EPOLLOUT : 0), .data.fd = fd};
  /* A socket that waits for nothing is removed, because epoll would still report its hang-up in every iteration. */
  int operation = wanted == 0 ? EPOLL_CTL_DEL : before == 0 ? EPOLL_CTL_ADD : EPOLL_CTL_MOD;
  if (epoll_ctl(poller->epoll, operation, fd, &event) < 0) return -errno;
  poller->states[fd] = (uint8_t)(poller->states[fd] - before + wanted);
  /* As with node:net, only sockets that wait for something keep the process alive. */
  if (before == 0 && poller->watchedCount++ == 0) uv_ref((uv_handle_t *)poller->poll);
  if (wanted == 0 && --poller->watchedCount == 0) uv_unref((uv_handle_t *)poller->poll);
  return 0;
}

static void release(Poller *poller, int fd) {
  /* close() alone would leave it in the epoll instance while another process has a copy of it. */
  setWatched(poller, fd, 0);
  poller->states[fd] = 0;
  close(fd);
}

/* Registers the descriptor that a system call has just returned, and watches it for reading. Closes it on failure. */
static int own(Poller *poller, int fd) {
  if (fd < 0) return -errno;
  if ((size_t)fd >= poller->stateCount) {
    size_t count = 2 * (size_t)fd + 64;
    uint8_t *states = realloc(poller->states, count);
    if (states == NULL) {
      close(fd);
      return -ENOMEM;
    }
    memset(states + poller->stateCount, 0, count - poller->stateCount);
    poller->states = states;
    poller->stateCount = count;
  }
  poller->states[fd] = OWNED;
  int status = setWatched(poller, fd, READ);
  if (status < 0) release(poller, fd);
  return status < 0 ? status : fd;
}

/* ── the functions of addon.ts ── */

static napi_value adoptSocket(napi_env env, napi_callback_info info) {
  Call call;
  readCall(env, info, 1, &call);
  int isListening;
  socklen_t length = sizeof isListening;
  if (getsockopt(call.fd, SOL_SOCKET, SO_ACCEPTCONN, &isListening, &length) < 0) return number(env, -errno);
  int fd = own(call.poller, fcntl(call.fd, F_DUPFD_CLOEXEC, 0));
  if (fd >= 0 && isListening) call.poller->states[fd] |= LISTENER;
  return number(env, fd);
}

static napi_value acceptSocket(napi_env env, napi_callback_info info) {
  Call call;
  if (!readSocketCall(env, info, 1, &call)) return number(env, -EBADF);
  return number(env, own(call.poller, accept4(call.fd, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC)));
}

static napi_value collectEvents(napi_env env, napi_callback_info info) {
  Call call;
  readCall(env, info, 2, &call);
  size_t words, length, used = 0;
  Event *table = elements(env, call.values[0], napi_int32_array, &words);
  uint8_t *bytes = elements(env, call.values[1], napi_uint8_array, &length);
  if (table == NULL || bytes == NULL || length > INT32_MAX) return number(env, -EINVAL);
  struct epoll_event events[EVENTS_MAX];
  size_t rows = words / ROW_WORDS;
  int count = resultOf(epoll_wait(call.poller->epoll, events, rows < EVENTS_MAX ? (int)rows : EVENTS_MAX, 0));
  for (int i = 0; i < count; i++) {
    /* After an error or a hang-up, the next read or write returns the reason. */
    uint32_t what = events[i].events & (EPOLLERR | EPOLLHUP) ? EPOLLIN | EPOLLOUT : events[i].events;
    Event event = {.fd = events[i].data.fd, .start = -1};
    uint8_t state = call.poller->states[event.fd];
    event.events = state & ((what & EPOLLIN ? READ : 0) | (what & EPOLLOUT ? WRITE : 0));
    if (event.events & READ && !(state & LISTENER) && used + READ_BYTES <= length) {
      event.start = (int32_t)used;
      event.result = resultOf(recv(event.fd, bytes + used, READ_BYTES, MSG_DONTWAIT));
      if (event.result > 0) used += (size_t)event.result;
    }
    table[i] = event;
  }
  return number(env, count);
}

static napi_value receiveBytes(napi_env env, napi_callback_info info) {
  Call call;
  if (!readSocketCall(env, info, 2, &call)) return number(env, -EBADF);
  size_t length;
  uint8_t *bytes = elements(env, call.values[1], napi_uint8_array, &length);
  if (bytes == NULL) return number(env, -EINVAL);
  return number(env, resultOf(recv(call.fd, bytes, length, MSG_DONTWAIT)));
}

static int32_t sendRange(Poller *poller, int fd, const uint8_t *bytes, size_t length, int64_t start, int64_t end) {
  if (!isOwned(poller, fd)) return -EBADF;
  if (bytes == NULL || start < 0 || start >= end || (uint64_t)end > length) return -EINVAL;
  return resultOf(send(fd, bytes + start, (size_t)(end - start), MSG_DONTWAIT | MSG_NOSIGNAL));
}

static napi_value sendBytes(napi_env env, napi_callback_info info) {
  Call call;
  readCall(env, info, 4, &call);
  size_t length = 0;
  uint8_t *bytes = elements(env, call.values[1], napi_uint8_array, &length);
  int64_t start = integer(env, call.values[2]);
  return number(env, sendRange(call.poller, call.fd, bytes, length, start, integer(env, call.values[3])));
}

static napi_value sendTable(napi_env env, napi_callback_info info) {
  Call call;
  readCall(env, info, 3, &call);
  size_t words, length = 0;
  int64_t count = integer(env, call.values[0]);
  Send *table = elements(env, call.values[1], napi_int32_array, &words);
  uint8_t *bytes = elements(env, call.values[2], napi_uint8_array, &length);
  if (table == NULL || count < 0 || (uint64_t)count > words / ROW_WORDS) return number(env, -EINVAL);
  for (Send *row = table; row < table + count; row++)
    row->result = sendRange(call.poller, row->fd, bytes, length, row->start, row->end);
  return number(env, 0);
}

static napi_value watchSocket(napi_env env, napi_callback_info info) {
  Call call;
  if (!readSocketCall(env, info, 2, &call)) return number(env, -EBADF);
  int64_t wanted = integer(env, call.values[1]);
  return number(env, wanted < 0 || wanted > (READ | WRITE) ? -EINVAL : setWatched(call.poller, call.fd, (int)wanted));
}

static int setOption(int fd, int level, int name, int value) {
  return setsockopt(fd, level, name, &value, sizeof value);
}

static napi_value tuneSocket(napi_env env, napi_callback_info info) {
  Call call;
  if (!readSocketCall(env, info, 2, &call)) return number(env, -EBADF);
  int64_t seconds = integer(env, call.values[1]);
  if (seconds > 0) {
    /* Linux refuses more than 32,767 seconds. */
    setOption(call.fd, IPPROTO_TCP, TCP_KEEPIDLE, seconds > INT16_MAX ? INT16_MAX : (int)seconds);
    setOption(call.fd, IPPROTO_TCP, TCP_KEEPINTVL, PROBE_SECONDS);
    setOption(call.fd, IPPROTO_TCP, TCP_KEEPCNT, PROBES);
  }
  setOption(call.fd, SOL_SOCKET, SO_KEEPALIVE, seconds > 0);
  return number(env, resultOf(setOption(call.fd, IPPROTO_TCP, TCP_NODELAY, 1)));
}

static napi_value addressOfSocket(napi_env env, napi_callback_info info) {
  Call call;
  if (!readSocketCall(env, info, 2, &call)) return NULL;
  union {
    struct sockaddr any;
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
  } address;
  socklen_t length = sizeof address;
  bool isOfPeer = false;
  napi_get_value_bool(env, call.values[1], &isOfPeer);
  if ((isOfPeer ? getpeername(call.fd, &address.any, &length) : getsockname(call.fd, &address.any, &length)) < 0)
    return NULL;
  bool isV4 = address.any.sa_family == AF_INET;
  char host[INET6_ADDRSTRLEN];
  const void *bytes = isV4 ? (void *)&address.v4.sin_addr : (void *)&address.v6.sin6_addr;
  if (inet_ntop(address.any.sa_family, bytes, host, sizeof host) == NULL) return NULL;
  napi_value pair, text;
  if (napi_create_array_with_length(env, 2, &pair) != napi_ok) return NULL;
  if (napi_create_string_latin1(env, host, NAPI_AUTO_LENGTH, &text) != napi_ok) return NULL;
  napi_set_element(env, pair, 0, text);
  napi_set_element(env, pair, 1, number(env, ntohs(isV4 ? address.v4.sin_port : address.v6.sin6_port)));
  return pair;
}

static napi_value shutDownSocket(napi_env env, napi_callback_info info) {
  Call call;
  if (!readSocketCall(env, info, 1, &call)) return number(env, -EBADF);
  return number(env, resultOf(shutdown(call.fd, SHUT_WR)));
}

static napi_value closeSocket(napi_env env, napi_callback_info info) {
  Call call;
  if (!readSocketCall(env, info, 1, &call)) return number(env, -EBADF);
  release(call.poller, call.fd);
  return number(env, 0);
}

/* ── the event loop ── */

static void ready(uv_poll_t *poll, int status, int events) {
  Poller *poller = poll->data;
  napi_env env = poller->env;
  napi_handle_scope scope;
  if (napi_open_handle_scope(env, &scope) != napi_ok) return;
  napi_value onReady, error;
  bool hasThrown = false;
  napi_get_reference_value(env, poller->onReady, &onReady);
  if (napi_make_callback(env, NULL, onReady, onReady, 0, NULL, NULL) != napi_ok)
    napi_is_exception_pending(env, &hasThrown);
  /* It becomes an uncaught exception, as from any other callback. */
  if (hasThrown && napi_get_and_clear_last_exception(env, &error) == napi_ok) napi_fatal_exception(env, error);
  napi_close_handle_scope(env, scope);
}

static void freePoller(uv_handle_t *poll) {
  Poller *poller = poll->data;
  napi_async_cleanup_hook_handle cleanup = poller->cleanup;
  close(poller->epoll);
  free(poller->states);
  free(poller);
  free(poll);
  napi_remove_async_cleanup_hook(cleanup);
}

/* The worker or the process ends. JavaScript does not run again. */
static void stop(napi_async_cleanup_hook_handle handle, void *data) {
  Poller *poller = data;
  for (size_t fd = 0; fd < poller->stateCount; fd++) {
    if (poller->states[fd] != 0) release(poller, (int)fd);
  }
  napi_delete_reference(poller->env, poller->onReady);
  uv_close((uv_handle_t *)poller->poll, freePoller);
}

/* NULL if the system has no memory or no descriptor for it. */
static Poller *createPoller(uv_loop_t *loop) {
  Poller *poller = calloc(1, sizeof *poller);
  /* The size may differ between versions of libuv. */
  uv_poll_t *poll = malloc(uv_handle_size(UV_POLL));
  int epoll = epoll_create1(EPOLL_CLOEXEC);
  if (poller == NULL || poll == NULL || epoll < 0 || uv_poll_init(loop, poll, epoll) < 0) {
    if (epoll >= 0) close(epoll);
    free(poll);
    free(poller);
    return NULL;
  }
  poll->data = poller;
  poller->poll = poll;
  poller->epoll = epoll;
  return poller;
}

static napi_value start(napi_env env, napi_callback_info info) {
  Call call;
  readCall(env, info, 1, &call);
  napi_valuetype type;
  if (napi_typeof(env, call.values[0], &type) != napi_ok || type != napi_function) {
    napi_throw_type_error(env, NULL, "start needs a function");
    return NULL;
  }
  uv_loop_t *loop;
  Poller *poller = napi_get_uv_event_loop(env, &loop) == napi_ok ? createPoller(loop) : NULL;
  if (poller == NULL) {
    napi_throw_error(env, NULL, "cannot create an epoll instance");
    return NULL;
  }
  poller->env = env;
  napi_create_reference(env, call.values[0], 1, &poller->onReady);
  napi_add_async_cleanup_hook(env, stop, poller, &poller->cleanup);
  uv_poll_start(poller->poll, UV_READABLE, ready);
  uv_unref((uv_handle_t *)poller->poll);
#define METHOD(name, function) {.utf8name = name, .method = function, .attributes = napi_enumerable, .data = poller}
  napi_property_descriptor methods[] = {
      METHOD("adopt", adoptSocket),    METHOD("accept", acceptSocket),     METHOD("collect", collectEvents),
      METHOD("receive", receiveBytes), METHOD("send", sendBytes),          METHOD("watch", watchSocket),
      METHOD("tune", tuneSocket),      METHOD("address", addressOfSocket), METHOD("shutDown", shutDownSocket),
      METHOD("close", closeSocket),    METHOD("sendAll", sendTable),
  };
  napi_value sockets = NULL;
  napi_create_object(env, &sockets);
  napi_define_properties(env, sockets, sizeof methods / sizeof *methods, methods);
  return sockets;
}

/* Node finds this function by its name. The macros for it differ between versions of Node's headers. */
__attribute__((visibility("default"))) napi_value napi_register_module_v1(napi_env env, napi_value exports) {
  napi_property_descriptor method = {.utf8name = "start", .method = start};
  napi_define_properties(env, exports, 1, &method);
  return exports;
}
