/* histogram.h - durations in buckets from 1 ms to 30 s, for Prometheus. Any thread. */
#ifndef ROOST_BASE_HISTOGRAM_H
#define ROOST_BASE_HISTOGRAM_H

#include <stdatomic.h>

#include "buffer.h"

#define HISTOGRAM_BUCKETS 15

/* Zero-initialise. */
struct histogram {
	_Atomic uint64_t buckets[HISTOGRAM_BUCKETS], sum_us;
};

void histogram_add(struct histogram *h, uint64_t us);
uint64_t histogram_count(const struct histogram *h);
/* Append the samples of the metric NAME, in seconds. */
void histogram_write(const struct histogram *h, const char *name, struct buffer *to);

#endif
