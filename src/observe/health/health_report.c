/* health_report.c - the same list in three notations. */
#include "health_report.h"

#include <string.h>

#include "health_words.h"
#include "metric.h"
#include "words.h"

#define INDENT 9
#define ADVICE_COLUMNS 100

static void add_wrapped(struct buffer *to, const char *label, const char *text, size_t columns)
{
	struct bytes rest = bytes_of(text), word;
	size_t used = INDENT;

	buffer_addf(to, "%-*s", INDENT, label);
	while (words_next(&rest, &word)) {
		if (used > INDENT && used + 1 + word.n > columns) {
			buffer_addf(to, "\n%*s", INDENT, "");
			used = INDENT;
		}
		buffer_addf(to, " %.*s", BYTES_FMT(word));
		used += 1 + word.n;
	}
	buffer_add_u8(to, '\n');
}

void health_report_problem(const struct health_problem *p, size_t columns, struct buffer *to)
{
	static const char *const labels[] = { "OK:", "NOTICE:", "WARNING:", "CRITICAL:" };

	add_wrapped(to, labels[p->severity], p->text, columns);
	add_wrapped(to, "    next:", p->advice, columns < ADVICE_COLUMNS ? columns : ADVICE_COLUMNS);
}

void health_report_verdict(const struct health *h, struct buffer *to)
{
	if (h->severity < HEALTH_WARNING)
		buffer_addf(to, "%s: %s\n", h->unchecked != NULL ? "UNKNOWN" : "OK", health_headline(h));
}

void health_report_text(const struct health *h, struct buffer *to)
{
	health_report_verdict(h, to);
	HEALTH_EACH (p, h->problems, h->problem_count)
		health_report_problem(p, SIZE_MAX, to);
}

json_t *health_report_json(const struct health *h)
{
	json_t *problems = json_array();

	HEALTH_EACH (p, h->problems, h->problem_count) {
		json_t *one = json_pack("{s:s, s:s, s:s, s:s, s:s}", "kind", p->kind, "severity",
		                        health_severity_name(p->severity), "subject", p->subject, "text", p->text,
		                        "advice", p->advice);

		(void)json_array_append_new(problems, one);
	}
	return json_pack("{s:s, s:s, s:b, s:o}", "severity", health_severity_name(h->severity), "headline",
	                 health_headline(h), "complete", h->unchecked == NULL, "problems", problems);
}

void health_report_metrics(const struct health *h, struct buffer *to)
{
	size_t counts[HEALTH_CRITICAL + 1] = { 0 };

	HEALTH_EACH (p, h->problems, h->problem_count) {
		buffer_addf(to, "roost_problem{kind=\"%s\",severity=\"%s\",", p->kind,
		            health_severity_name(p->severity));
		metric_add_label(to, "subject", p->subject);
		buffer_add_str(to, "} 1\n");
		counts[p->severity]++;
	}
	for (enum health_severity s = HEALTH_NOTICE; s <= HEALTH_CRITICAL; s++)
		buffer_addf(to, "roost_problems{severity=\"%s\"} %zu\n", health_severity_name(s), counts[s]);
}
