/* health_report.c - the same list in three notations. */
#include "health_report.h"

#include <string.h>

#include "health_words.h"
#include "metric.h"
#include "words.h"

#define INDENT 9
#define ADVICE_COLUMNS 100

void health_report_lines(struct buffer *to, const char *label, const char *text, size_t columns)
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
	const struct problem_text title = problem_title(p->kind, p->subject);

	health_report_lines(to, labels[p->severity], title.text, columns);
	if (strcmp(title.text, p->text) != 0)
		health_report_lines(to, "", p->text, columns);
	health_report_lines(to, "    next:", p->advice, columns < ADVICE_COLUMNS ? columns : ADVICE_COLUMNS);
}

void health_report_in_list(const struct health_problem *p, size_t columns, struct buffer *to)
{
	if (!p->repeats)
		health_report_problem(p, columns, to);
	else if (health_is_effect(p))
		health_report_lines(to, "    also:", problem_title(p->kind, p->subject).text, columns);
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
		health_report_in_list(p, SIZE_MAX, to);
	if (h->severity >= HEALTH_WARNING)
		health_report_lines(to, "EFFECT:", problem_effect_sentence(h->effects).text, SIZE_MAX);
}

static json_t *problem_json(const struct health_problem *p)
{
	return json_pack("{s:s, s:s, s:s, s:s, s:s, s:s, s:s, s:s, s:b}", "kind", p->kind, "severity",
	                 health_severity_name(p->severity), "subject", p->subject, "title",
	                 problem_title(p->kind, p->subject).text, "text", p->text, "advice", p->advice, "end_title",
	                 problem_end_title(p->kind, p->subject).text, "page", problem_page(p->kind).text, "repeats",
	                 p->repeats);
}

struct problem_text health_report_title(const struct health *h)
{
	if (h->severity >= HEALTH_WARNING)
		return problem_title(h->problems[0].kind, h->problems[0].subject);
	if (h->unchecked != NULL)
		return (struct problem_text){ "Not everything could be checked" };
	return (struct problem_text){ "All is well" };
}

json_t *health_report_json(const struct health *h)
{
	json_t *problems = json_array();

	HEALTH_EACH (p, h->problems, h->problem_count)
		(void)json_array_append_new(problems, problem_json(p));
	return json_pack("{s:s, s:s, s:s, s:s, s:b, s:o}", "severity", health_severity_name(h->severity), "title",
	                 health_report_title(h).text, "effect", problem_effect_sentence(h->effects).text, "headline",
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
