/* metric.h - lines of metrics in the Prometheus text format, as /metrics shows them. */
#ifndef ROOST_BASE_METRIC_H
#define ROOST_BASE_METRIC_H

#include "buffer.h"

/* Append the metric NAME without labels. TYPE is "counter" or "gauge". */
void metric_add(struct buffer *to, const char *name, const char *type, uint64_t value);
/* The same with HELP, one sentence, in a line before it. */
void metric_add_with_help(struct buffer *to, const char *name, const char *type, const char *help, uint64_t value);

/* Append the metrics of COUNT partitions, which TEXTS have in the same order. Those of all but the first are labelled
 * with their NAMES, and stand with the first one's, as the format wants. */
void metric_merge(struct buffer *to, const struct buffer *texts, const char *const *names, size_t count);

#endif
