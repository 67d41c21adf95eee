/*
 * load HOST PORT RATE SECONDS KEYS VALUE_BYTES WRITE_PERCENT [USER PASSWORD]
 *
 * Sends GET and SET at even intervals, whether or not replies arrive, and prints their latencies in ms as JSON.
 * SIGTERM ends it early. Such a round is long and nearly always has a pause, so it leaves out the seconds that have one.
 *
 * It is written in C, because the timers of Node count whole milliseconds: requests would leave
 * in groups, and share their wake-ups in the server.
 *
 * A latency counts from when the request was due. `lateShare` is the part of the requests that this program has sent
 * more than a millisecond late.
 */
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/prctl.h>
#include <time.h>
#include <unistd.h>

#define LINKS 32
#define BUFFER_BYTES 65536
#define PATIENCE_MS 30000

typedef struct {
  int fd;
  long replies, filled;
  char input[BUFFER_BYTES];
} Link;

static Link links[LINKS];
/* By request. */
static float *latencies;
static char *isLate;
static long answered;
static double startMs, gapMs;
static volatile sig_atomic_t isStopped;

static void stop(int signal) { isStopped = 1; }

static void fail(const char *reason) {
  fprintf(stderr, "%.200s\n", reason);
  exit(1);
}

static double nowMs(void) {
  struct timespec time;
  clock_gettime(CLOCK_MONOTONIC, &time);
  return time.tv_sec * 1e3 + time.tv_nsec / 1e6;
}

static int ascending(const void *a, const void *b) { return (*(float *)a > *(float *)b) - (*(float *)a < *(float *)b); }

static void openLink(Link *link, int argc, char **argv) {
  struct sockaddr_in address = {AF_INET, htons(atoi(argv[2])), {inet_addr(argv[1])}};
  link->fd = socket(AF_INET, SOCK_STREAM, 0);
  if (connect(link->fd, (void *)&address, sizeof address) < 0) fail("cannot connect");
  setsockopt(link->fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
  if (argc > 9) dprintf(link->fd, "AUTH %s %s\r\n", argv[8], argv[9]);
  else dprintf(link->fd, "*1\r\n$4\r\nPING\r\n");
  if (read(link->fd, link->input, BUFFER_BYTES) <= 0 || link->input[0] != '+') fail("the server refuses the client");
}

static void sendRequest(Link *link, long keys, int valueBytes, int writePercent) {
  static char request[BUFFER_BYTES];
  int isWrite = random() % 100 < writePercent;
  const char *start = isWrite ? "*3\r\n$3\r\nSET" : "*2\r\n$3\r\nGET";
  int length = sprintf(request, "%s\r\n$11\r\nkey:%07ld\r\n", start, random() % keys);
  if (isWrite) {
    length += sprintf(request + length, "$%d\r\n", valueBytes);
    memset(request + length, 'x', valueBytes);
    length += valueBytes + sprintf(request + length + valueBytes, "\r\n");
  }
  if (write(link->fd, request, length) != length) fail("cannot send");
}

static void readReplies(Link *link) {
  long count = read(link->fd, link->input + link->filled, BUFFER_BYTES - link->filled);
  if (count <= 0) fail("the server has closed a connection");
  char *at = link->input, *end = at + link->filled + count;
  double elapsedMs = nowMs() - startMs;
  for (char *next; (next = memchr(at, '\n', end - at)) != NULL; at = next) {
    if (*at == '-') fail(strndup(at, next - at));
    next += *at == '$' && at[1] != '-' ? atol(at + 1) + 3 : 1;
    if (next > end) break;
    long request = link->replies++ * LINKS + (link - links);
    latencies[request] = elapsedMs - request * gapMs;
    answered++;
  }
  link->filled = end - at;
  memmove(link->input, at, link->filled);
}

/* Removes the seconds that have a late request, except the first, in which the work has begun. Returns the new count. */
static long dropPausedSeconds(long count, long perSecond) {
  long kept = 0;
  for (long from = 0; from < count; from += perSecond) {
    long length = count - from < perSecond ? count - from : perSecond;
    if (from > 0 && memchr(isLate + from, 1, length) != NULL) continue;
    memmove(latencies + kept, latencies + from, length * sizeof *latencies);
    memmove(isLate + kept, isLate + from, length);
    kept += length;
  }
  return kept;
}

int main(int argc, char **argv) {
  if (argc < 8) fail("arguments are missing");
  long total = atof(argv[3]) * atof(argv[4]), sent = 0, late = 0;
  int epoll = epoll_create1(0);
  gapMs = 1000 / atof(argv[3]);
  latencies = memset(malloc(total * sizeof *latencies), 1, total * sizeof *latencies);
  isLate = memset(malloc(total), 1, total);
  for (Link *link = links; link < links + LINKS; link++) {
    openLink(link, argc, argv);
    epoll_ctl(epoll, EPOLL_CTL_ADD, link->fd, &(struct epoll_event){EPOLLIN, {.ptr = link}});
  }
  /* With this policy, which needs root, a busy server cannot pause the load. So its slow rounds are not discarded. */
  sched_setscheduler(0, SCHED_FIFO, &(struct sched_param){1});
  prctl(PR_SET_TIMERSLACK, 1);
  signal(SIGTERM, stop);
  srandom(getpid());
  fputs("begun\n", stderr);
  startMs = nowMs();
  while (answered < total) {
    double delayMs = nowMs() - startMs - sent * gapMs;
    if (delayMs > PATIENCE_MS) fail("replies are missing");
    if (sent < total && delayMs >= 0) {
      isLate[sent] = delayMs > 1;
      sendRequest(&links[sent++ % LINKS], atol(argv[5]), atoi(argv[6]), atoi(argv[7]));
      if (isStopped) total = sent;
      continue;
    }
    struct timespec limit = {0, 1e6 * (sent < total ? -delayMs : 100)};
    struct epoll_event ready[LINKS];
    for (int i = epoll_pwait2(epoll, ready, LINKS, &limit, NULL) - 1; i >= 0; i--) readReplies(ready[i].data.ptr);
  }
  sched_setscheduler(0, SCHED_OTHER, &(struct sched_param){0});
  if (isStopped) total = dropPausedSeconds(total, atol(argv[3]));
  for (long i = 0; i < total; i++) late += isLate[i];
  qsort(latencies, total, sizeof *latencies, ascending);
  printf("{\"p50\":%.3f,\"p99\":%.3f,\"p999\":%.3f,\"longest\":%.3f,\"lateShare\":%f}\n", latencies[total / 2],
         latencies[total * 99 / 100], latencies[total * 999 / 1000], latencies[total - 1], (double)late / total);
}
