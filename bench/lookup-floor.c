/*
 * What does the lookup of a key cost at the least? This program makes only the memory accesses of one: an index entry,
 * then the record that it points at, both at random places. It makes them for one key at a time, and for 16 at a time
 * as Lookahead does; with pages of 4 KiB, and with transparent huge pages.
 *
 *   cc -O2 bench/lookup-floor.c -o build/lookup-floor && build/lookup-floor
 */
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <time.h>

enum { RECORD_WORDS = 14, BATCH_MAX = 16, LOOKUPS = 4000000 };

static uint32_t next(uint32_t *state) { return *state = *state * 1664525 + 1013904223; }

static uint32_t below(uint32_t random, size_t limit) { return (uint32_t)(random * limit >> 32); }

static double nanosecondsPerLookup(const uint32_t *index, size_t entries, const uint32_t *records, int batch) {
  uint32_t state = 1, found[BATCH_MAX];
  clock_t start = clock();
  for (int done = 0; done < LOOKUPS; done += batch) {
    for (int i = 0; i < batch; i++) found[i] = index[2 * (size_t)below(next(&state), entries) + 1];
    /* The next batch depends on this one, because a server runs commands between the two. */
    for (int i = 0; i < batch; i++) state += records[found[i]] + records[found[i] + RECORD_WORDS - 1] + (uint32_t)done;
  }
  volatile uint32_t used = state;
  (void)used;
  return (double)(clock() - start) / CLOCKS_PER_SEC * 1e9 / LOOKUPS;
}

int main(void) {
  for (size_t keys = 100000; keys <= 10000000; keys *= 100) {
    for (int isHuge = 0; isHuge <= 1; isHuge++) {
      size_t entries = keys * 5 / 4, words = 2 * entries + keys * RECORD_WORDS;
      uint32_t *index = mmap(NULL, 4 * words, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0), state = 7;
      if (index == MAP_FAILED) return EXIT_FAILURE;
      madvise(index, 4 * words, isHuge ? MADV_HUGEPAGE : MADV_NOHUGEPAGE);
      for (size_t i = 0; i < words; i++) index[i] = below(next(&state), keys) * RECORD_WORDS;
      printf("%8zu keys, %s pages: %4.0f ns one at a time, %4.0f ns in batches\n", keys, isHuge ? " huge" : "small",
             nanosecondsPerLookup(index, entries, index + 2 * entries, 1),
             nanosecondsPerLookup(index, entries, index + 2 * entries, BATCH_MAX));
      munmap(index, 4 * words);
    }
  }
}
