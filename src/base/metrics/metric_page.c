/* metric_page.c - samples are sorted into the rows of the table, because the format wants those of one metric together,
 * behind its HELP and TYPE. */
#include "metric.h"

#include <stdlib.h>

#include "alloc.h"

static bool is_sample_of(const struct metric_row *row, struct bytes name)
{
	struct bytes own = bytes_of(row->name), rest = bytes_from(name, own.n);

	if (!bytes_starts(name, own))
		return false;
	return rest.n == 0 || (bytes_equal_str(bytes_of(row->type), "histogram") &&
	                       bytes_has_word(BYTES_LIT("_bucket _sum _count"), rest));
}

/* LABELS begins behind the brace. */
static bool has_label(struct bytes labels, const char *key)
{
	while (labels.n > 0 && labels.p[0] != '}') {
		size_t i = bytes_find(labels, '=');

		if (bytes_equal_str(bytes_sub(labels, 0, i), key))
			return true;
		for (i += 2; i < labels.n && labels.p[i] != '"'; i++)
			i += labels.p[i] == '\\';
		labels = bytes_from(labels, i + 1);
		labels = bytes_from(labels, bytes_starts(labels, BYTES_LIT(",")));
	}
	return false;
}

static void add_common_label(struct buffer *to, char before, const struct metric_label *l)
{
	buffer_add_u8(to, (uint8_t)before);
	metric_add_label(to, l->key, l->value);
}

static void add_sample(struct buffer *to, struct bytes line, const struct metric_label *labels, size_t count)
{
	struct bytes name = metric_name(line), rest = bytes_from(line, name.n);
	bool has_own = bytes_starts(rest, BYTES_LIT("{"));
	size_t added = 0;

	buffer_add(to, name);
	for (size_t i = 0; i < count; i++) {
		if (labels[i].value != NULL && !(has_own && has_label(bytes_from(rest, 1), labels[i].key)))
			add_common_label(to, added++ == 0 ? '{' : ',', &labels[i]);
	}
	if (added > 0)
		buffer_add_u8(to, has_own ? ',' : '}');
	buffer_add(to, bytes_from(rest, added > 0 && has_own));
}

void metric_page(struct buffer *page, const struct metric_label *labels, size_t count)
{
	/* One more, for samples without a row: tests/lint finds those. */
	struct buffer *samples = must_calloc(metric_row_count + 1, sizeof(*samples));
	struct bytes text = buffer_bytes(page), line;

	while (metric_next_line(&text, &line)) {
		struct bytes name = metric_name(line);
		size_t i = 0;

		if (line.p[0] == '#')
			continue;
		while (i < metric_row_count && !is_sample_of(&metric_rows[i], name))
			i++;
		add_sample(&samples[i], line, labels, count);
	}
	buffer_clear(page);
	for (size_t i = 0; i <= metric_row_count; i++) {
		const struct metric_row *row = metric_rows + i;

		if (i < metric_row_count && samples[i].n > 0)
			buffer_addf(page, "# HELP %s %s\n# TYPE %s %s\n", row->name, row->help, row->name, row->type);
		buffer_add(page, buffer_bytes(&samples[i]));
		buffer_fini(&samples[i]);
	}
	free(samples);
}
