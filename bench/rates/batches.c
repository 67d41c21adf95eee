/*
 * batches HOST PORT SECONDS KEYS VALUE_BYTES CLIENTS PIPELINE WRITE_PERCENT WAITS [USER PASSWORD]
 *
 * Each client sends a batch of GET and SET, and the next one when it has all replies. If WAITS is 1, a batch that writes
 * ends with `WAIT 1 0`, which redis-benchmark cannot do. It prints as JSON the number of operations, without those of WAIT,
 * and the median time of a batch in microseconds.
 */
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <time.h>
#include <unistd.h>

#define BUFFER_BYTES 65536
#define SAMPLES_MAX 4000000
#define PATIENCE_MS 30000

typedef struct {
  int fd, repliesDue;
  long filled;
  double sentMicros;
  char input[BUFFER_BYTES];
} Client;

static long keys, valueBytes, pipeline, writePercent, waits;
static float latencies[SAMPLES_MAX];

static void fail(const char *reason) {
  fprintf(stderr, "%.200s\n", reason);
  exit(1);
}

static double nowMicros(void) {
  struct timespec time;
  clock_gettime(CLOCK_MONOTONIC, &time);
  return time.tv_sec * 1e6 + time.tv_nsec / 1e3;
}

static int ascending(const void *a, const void *b) { return (*(float *)a > *(float *)b) - (*(float *)a < *(float *)b); }

static void openClient(Client *client, int argc, char **argv) {
  struct sockaddr_in address = {AF_INET, htons(atoi(argv[2])), {inet_addr(argv[1])}};
  client->fd = socket(AF_INET, SOCK_STREAM, 0);
  if (connect(client->fd, (void *)&address, sizeof address) < 0) fail("cannot connect");
  setsockopt(client->fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
  if (argc > 11) dprintf(client->fd, "AUTH %s %s\r\n", argv[10], argv[11]);
  else dprintf(client->fd, "*1\r\n$4\r\nPING\r\n");
  if (read(client->fd, client->input, BUFFER_BYTES) <= 0 || client->input[0] != '+') fail("the server refuses the client");
}

static void sendBatch(Client *client) {
  static char batch[BUFFER_BYTES];
  char *end = batch;
  int writes = 0;
  for (int i = 0; i < pipeline; i++) {
    int isWrite = random() % 100 < writePercent;
    end += sprintf(end, "%s\r\n$11\r\nkey:%07ld\r\n", isWrite ? "*3\r\n$3\r\nSET" : "*2\r\n$3\r\nGET", random() % keys);
    if (!isWrite) continue;
    writes = 1;
    end += sprintf(end, "$%ld\r\n", valueBytes);
    memset(end, 'x', valueBytes);
    end = stpcpy(end + valueBytes, "\r\n");
  }
  if (waits && writes) end = stpcpy(end, "*3\r\n$4\r\nWAIT\r\n$1\r\n1\r\n$1\r\n0\r\n");
  client->repliesDue = pipeline + (waits && writes);
  client->sentMicros = nowMicros();
  if (write(client->fd, batch, end - batch) != end - batch) fail("cannot send");
}

static void readReplies(Client *client) {
  long count = read(client->fd, client->input + client->filled, BUFFER_BYTES - client->filled);
  if (count <= 0) fail("the server has closed a connection");
  char *at = client->input, *end = at + client->filled + count;
  for (char *next; (next = memchr(at, '\n', end - at)) != NULL; at = next) {
    if (*at == '-') fail(strndup(at, next - at));
    next += *at == '$' && at[1] != '-' ? atol(at + 1) + 3 : 1;
    if (next > end) break;
    client->repliesDue--;
  }
  client->filled = end - at;
  memmove(client->input, at, client->filled);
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
  Client *clients = calloc(count, sizeof *clients);
  for (Client *client = clients; client < clients + count; client++) {
    openClient(client, argc, argv);
    epoll_ctl(epoll, EPOLL_CTL_ADD, client->fd, &(struct epoll_event){EPOLLIN, {.ptr = client}});
  }
  srandom(getpid());
  double endMicros = nowMicros() + 1e6 * atof(argv[3]);
  long batches = 0;
  for (int i = 0; i < count; i++) sendBatch(clients + i);
  for (int busy = count; busy > 0;) {
    struct epoll_event ready[count];
    int readyCount = epoll_wait(epoll, ready, count, PATIENCE_MS);
    if (readyCount == 0) fail("replies are missing");
    for (int i = 0; i < readyCount; i++) {
      Client *client = ready[i].data.ptr;
      readReplies(client);
      if (client->repliesDue > 0) continue;
      double now = nowMicros();
      latencies[batches++ % SAMPLES_MAX] = now - client->sentMicros;
      if (now < endMicros) sendBatch(client);
      else busy--;
    }
  }
  long samples = batches < SAMPLES_MAX ? batches : SAMPLES_MAX;
  qsort(latencies, samples, sizeof *latencies, ascending);
  printf("{\"operations\":%ld,\"latencyMicros\":%.2f}\n", batches * pipeline, latencies[samples / 2]);
}
