/*
 * load HOST PORT RATE SECONDS KEYS VALUE_BYTES WRITE_PERCENT WAITS [USER PASSWORD]
 *
 * Sends GET and SET at even intervals, whether or not replies arrive, and prints their latencies in ms as JSON.
 * If WAITS is 1, each SET is sent together with `WAIT 1 0`, and is answered when it has both replies.
 * SIGTERM ends it early. Such a round is long and nearly always has a pause, so it leaves out the seconds that have one.
 *
 * It is written in C, because the timers of Node count whole milliseconds: requests would leave
 * in groups, and share their wake-ups in the server.
 *
 * A latency counts from when the request was due. `lateShare` is the part of the requests that this program has sent
 * more than a millisecond late.
 */
#include "client.h"
#include <sched.h>
#include <signal.h>
#include <sys/prctl.h>

#define LINKS 32

typedef struct {
  Client client;
  long answered;
} Link;

static Link links[LINKS];
/* By request. */
static float *latencies;
static char *isLate, *isWrite, *repliesDue;
static long answered;
static double startMs, gapMs;
static volatile sig_atomic_t isStopped;

static void stop(int signal) { isStopped = 1; }

static void sendRequest(long request, long keys, int valueBytes, int writePercent, int waits) {
  static char bytes[BUFFER_BYTES];
  isWrite[request] = random() % 100 < writePercent;
  char *end = addRequest(bytes, isWrite[request], keys, valueBytes);
  if (waits && isWrite[request]) end = addWait(end);
  repliesDue[request] = 1 + (waits && isWrite[request]);
  sendBytes(&links[request % LINKS].client, bytes, end);
}

static void timeReplies(Link *link) {
  long count = readReplies(&link->client);
  double elapsedMs = nowMs() - startMs;
  for (; count > 0; count--) {
    long request = link->answered * LINKS + (link - links);
    if (--repliesDue[request] > 0) continue;
    latencies[request] = elapsedMs - request * gapMs;
    link->answered++;
    answered++;
  }
}

/* Returns 0 if none of the requests was a write. */
static float medianOfWrites(long count) {
  float *ofWrites = calloc(count, sizeof *ofWrites);
  long writes = 0;
  for (long i = 0; i < count; i++)
    if (isWrite[i]) ofWrites[writes++] = latencies[i];
  qsort(ofWrites, writes, sizeof *ofWrites, ascending);
  return ofWrites[writes / 2];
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
  if (argc < 9) fail("arguments are missing");
  long total = atof(argv[3]) * atof(argv[4]), sent = 0, late = 0;
  int epoll = epoll_create1(0);
  gapMs = 1000 / atof(argv[3]);
  latencies = memset(malloc(total * sizeof *latencies), 1, total * sizeof *latencies);
  isLate = memset(malloc(total), 1, total);
  isWrite = memset(malloc(total), 1, total);
  repliesDue = memset(malloc(total), 1, total);
  for (Link *link = links; link < links + LINKS; link++) {
    openClient(&link->client, argv[1], argv[2], argc > 10 ? argv + 9 : NULL);
    epoll_ctl(epoll, EPOLL_CTL_ADD, link->client.fd, &(struct epoll_event){EPOLLIN, {.ptr = link}});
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
      sendRequest(sent++, atol(argv[5]), atoi(argv[6]), atoi(argv[7]), atoi(argv[8]));
      if (isStopped) total = sent;
      continue;
    }
    struct timespec limit = {0, 1e6 * (sent < total ? -delayMs : 100)};
    struct epoll_event ready[LINKS];
    for (int i = epoll_pwait2(epoll, ready, LINKS, &limit, NULL) - 1; i >= 0; i--) timeReplies(ready[i].data.ptr);
  }
  sched_setscheduler(0, SCHED_OTHER, &(struct sched_param){0});
  float writeP50 = medianOfWrites(total);
  if (isStopped) total = dropPausedSeconds(total, atol(argv[3]));
  for (long i = 0; i < total; i++) late += isLate[i];
  qsort(latencies, total, sizeof *latencies, ascending);
  printf("{\"p50\":%.3f,\"p99\":%.3f,\"p999\":%.3f,\"longest\":%.3f,\"writeP50\":%.3f,\"lateShare\":%f}\n",
         latencies[total / 2], latencies[total * 99 / 100], latencies[total * 999 / 1000], latencies[total - 1], writeP50,
         (double)late / total);
}
