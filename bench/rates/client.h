/* The client of the load programs: it sends GET and SET, and counts the replies. Any error ends the program. */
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
#define PATIENCE_MS 30000

typedef struct {
  int fd;
  long filled;
  char input[BUFFER_BYTES];
} Client;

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

/* `login` is a user and a password, or NULL. */
static void openClient(Client *client, const char *host, const char *port, char **login) {
  struct sockaddr_in address = {AF_INET, htons(atoi(port)), {inet_addr(host)}};
  client->fd = socket(AF_INET, SOCK_STREAM, 0);
  if (connect(client->fd, (void *)&address, sizeof address) < 0) fail("cannot connect");
  setsockopt(client->fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
  if (login != NULL) dprintf(client->fd, "AUTH %s %s\r\n", login[0], login[1]);
  else dprintf(client->fd, "*1\r\n$4\r\nPING\r\n");
  if (read(client->fd, client->input, BUFFER_BYTES) <= 0 || client->input[0] != '+') fail("the server refuses the client");
}

/* Writes a SET or a GET of a random key at `end`, and returns the position after it. */
static char *addRequest(char *end, int isWrite, long keys, long valueBytes) {
  end += sprintf(end, "%s\r\n$11\r\nkey:%07ld\r\n", isWrite ? "*3\r\n$3\r\nSET" : "*2\r\n$3\r\nGET", random() % keys);
  if (!isWrite) return end;
  end += sprintf(end, "$%ld\r\n", valueBytes);
  memset(end, 'x', valueBytes);
  return stpcpy(end + valueBytes, "\r\n");
}

/* Writes a WAIT for one replica at `end`, and returns the position after it. */
static char *addWait(char *end) { return stpcpy(end, "*3\r\n$4\r\nWAIT\r\n$1\r\n1\r\n$1\r\n0\r\n"); }

static void sendBytes(Client *client, const char *start, const char *end) {
  if (write(client->fd, start, end - start) != end - start) fail("cannot send");
}

/* Reads once, and returns how many replies that has completed. */
static long readReplies(Client *client) {
  long count = read(client->fd, client->input + client->filled, BUFFER_BYTES - client->filled), replies = 0;
  if (count <= 0) fail("the server has closed a connection");
  char *at = client->input, *end = at + client->filled + count;
  for (char *next; (next = memchr(at, '\n', end - at)) != NULL; at = next) {
    if (*at == '-') fail(strndup(at, next - at));
    next += *at == '$' && at[1] != '-' ? atol(at + 1) + 3 : 1;
    if (next > end) break;
    replies++;
  }
  client->filled = end - at;
  memmove(client->input, at, client->filled);
  return replies;
}
