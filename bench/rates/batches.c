/*
 * batches HOST PORT SECONDS KEYS VALUE_BYTES CLIENTS PIPELINE WRITE_PERCENT WAITS [USER PASSWORD]
 *
 * Each client sends a batch of GET and SET, and the next one when it has all replies. If WAITS is 1, a batch that writes
 * ends with `WAIT 1 0`, which redis-benchmark cannot do. It prints as JSON the number of operations, without those of WAIT,
 * and the median time of a batch in microseconds.
 */
#include "client.h"

#define SAMPLES_MAX 4000000

typedef struct {
  Client client;
  long repliesDue;
  double sentMs;
} Link;

static long keys, valueBytes, pipeline, writePercent, waits;
static float latencies[SAMPLES_MAX];

static void sendBatch(Link *link) {
  static char batch[BUFFER_BYTES];
  char *end = batch;
  int writes = 0;
  for (int i = 0; i < pipeline; i++) {
    int isWrite = random() % 100 < writePercent;
    end = addRequest(end, isWrite, keys, valueBytes);
    writes |= isWrite;
  }
  if (waits && writes) end = addWait(end);
  link->repliesDue = pipeline + (waits && writes);
  link->sentMs = nowMs();
  sendBytes(&link->client, batch, end);
}

int main(int argc, char **argv) {
  if (argc < 10) fail("arguments are missing");
  keys = atol(argv[4]);
  valueBytes = atol(argv[5]);
  pipeline = atol(argv[7]);
  writePercent = atol(argv[8]);
  waits = atol(argv[9]);
  if (pipeline * (valueBytes + 100) > BUFFER_BYTES) fail("a batch is too large");
  int count = atoi(argv[6]), epoll = epoll_create1(0);
  Link *links = calloc(count, sizeof *links);
  for (Link *link = links; link < links + count; link++) {
    openClient(&link->client, argv[1], argv[2], argc > 11 ? argv + 10 : NULL);
    epoll_ctl(epoll, EPOLL_CTL_ADD, link->client.fd, &(struct epoll_event){EPOLLIN, {.ptr = link}});
  }
  srandom(getpid());
  double endMs = nowMs() + 1e3 * atof(argv[3]);
  long batches = 0;
  for (int i = 0; i < count; i++) sendBatch(links + i);
  for (int busy = count; busy > 0;) {
    struct epoll_event ready[count];
    int readyCount = epoll_wait(epoll, ready, count, PATIENCE_MS);
    if (readyCount == 0) fail("replies are missing");
    for (int i = 0; i < readyCount; i++) {
      Link *link = ready[i].data.ptr;
      link->repliesDue -= readReplies(&link->client);
      if (link->repliesDue > 0) continue;
      double now = nowMs();
      latencies[batches++ % SAMPLES_MAX] = 1e3 * (now - link->sentMs);
      if (now < endMs) sendBatch(link);
      else busy--;
    }
  }
  long samples = batches < SAMPLES_MAX ? batches : SAMPLES_MAX;
  qsort(latencies, samples, sizeof *latencies, ascending);
  printf("{\"operations\":%ld,\"latencyMicros\":%.2f}\n", batches * pipeline, latencies[samples / 2]);
}
