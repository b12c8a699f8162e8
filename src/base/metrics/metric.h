/* metric.h - lines of metrics in the Prometheus text format, as /metrics shows them. */
#ifndef ROOST_BASE_METRIC_H
#define ROOST_BASE_METRIC_H

#include "buffer.h"

/* Append a sample without labels. NAME has a row in metric_table.c. */
void metric_add(struct buffer *to, const char *name, uint64_t value);

/* Append NAME="VALUE", with VALUE escaped. */
void metric_add_label(struct buffer *to, const char *name, const char *value);

/* Append the metrics of COUNT partitions, which TEXTS have in the same order. Those of all but the first are labelled
 * with their NAMES, and stand with the first one's, as the format wants. */
void metric_merge(struct buffer *to, const struct buffer *texts, const char *const *names, size_t count);

/* Take a line, with its end, off TEXT. False: none is left. */
bool metric_next_line(struct bytes *text, struct bytes *line_r);
struct bytes metric_name(struct bytes line);

struct metric_row {
	const char *name, *type, *help;
};
extern const struct metric_row metric_rows[];
extern const size_t metric_row_count;

struct metric_label {
	const char *key;
	const char *value; /* one line; NULL: it is not added */
};

/* Turn the samples in PAGE, which are in any order, into what Prometheus reads: grouped, with HELP and TYPE from the
 * table. Each sample gets those of the COUNT LABELS that it does not have. */
void metric_page(struct buffer *page, const struct metric_label *labels, size_t count);

#endif
