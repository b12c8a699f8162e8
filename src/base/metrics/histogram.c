/* histogram.c - a duration is counted in one bucket; the reader adds the buckets up. */
#include "histogram.h"

static const uint64_t bucket_ends_us[HISTOGRAM_BUCKETS - 1] = {
	1000, 2500, 5000, 10000, 25000, 50000, 100000, 250000, 500000, 1000000, 2500000, 5000000, 10000000, 30000000,
};

void histogram_add(struct histogram *h, uint64_t us)
{
	size_t i = 0;

	while (i < HISTOGRAM_BUCKETS - 1 && us > bucket_ends_us[i])
		i++;
	h->sum_us += us;
	h->buckets[i]++;
}

uint64_t histogram_count(const struct histogram *h)
{
	uint64_t count = 0;

	for (size_t i = 0; i < HISTOGRAM_BUCKETS; i++)
		count += h->buckets[i];
	return count;
}

void histogram_write(const struct histogram *h, const char *name, struct buffer *to)
{
	unsigned long long count = 0;

	for (size_t i = 0; i < HISTOGRAM_BUCKETS - 1; i++) {
		count += h->buckets[i];
		buffer_addf(to, "%s_bucket{le=\"%g\"} %llu\n", name, (double)bucket_ends_us[i] / 1e6, count);
	}
	count += h->buckets[HISTOGRAM_BUCKETS - 1];
	buffer_addf(to, "%s_bucket{le=\"+Inf\"} %llu\n", name, count);
	buffer_addf(to, "%s_sum %.6f\n%s_count %llu\n", name, (double)h->sum_us / 1e6, name, count);
}
