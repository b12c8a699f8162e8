/* metric.c - a sample is one line: name, labels, value. */
#include "metric.h"

void metric_add(struct buffer *to, const char *name, uint64_t value)
{
	buffer_addf(to, "%s %llu\n", name, (unsigned long long)value);
}

void metric_add_label(struct buffer *to, const char *name, const char *value)
{
	buffer_addf(to, "%s=\"", name);
	for (; *value != '\0'; value++) {
		if (*value == '\\' || *value == '"' || *value == '\n')
			buffer_add_u8(to, '\\');
		buffer_add_u8(to, *value == '\n' ? 'n' : (uint8_t)*value);
	}
	buffer_add_u8(to, '"');
}

bool metric_next_line(struct bytes *text, struct bytes *line_r)
{
	*line_r = bytes_sub(*text, 0, bytes_find(*text, '\n') + 1);
	*text = bytes_from(*text, line_r->n);
	return line_r->n > 0;
}

struct bytes metric_name(struct bytes line)
{
	line = bytes_sub(line, 0, bytes_find(line, ' '));
	return bytes_sub(line, 0, bytes_find(line, '{'));
}

static void add_labelled(struct buffer *to, struct bytes text, struct bytes metric, const char *partition)
{
	struct bytes line;

	while (metric_next_line(&text, &line)) {
		struct bytes rest = bytes_from(line, metric.n);
		bool has_labels = bytes_starts(rest, BYTES_LIT("{"));

		if (bytes_equal(metric_name(line), metric))
			buffer_addf(to, "%.*s{partition=\"%s\"%c%.*s", BYTES_FMT(metric), partition,
			            has_labels ? ',' : '}', BYTES_FMT(bytes_from(rest, has_labels)));
	}
}

void metric_merge(struct buffer *to, const struct buffer *texts, const char *const *names, size_t count)
{
	struct bytes first = buffer_bytes(&texts[0]), line;

	while (metric_next_line(&first, &line)) {
		buffer_add(to, line);
		if (line.p[0] == '#' || bytes_equal(metric_name(first), metric_name(line)))
			continue;
		for (size_t i = 1; i < count; i++)
			add_labelled(to, buffer_bytes(&texts[i]), metric_name(line), names[i]);
	}
}
