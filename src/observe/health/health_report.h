/* health_report.h - the problems as text, JSON and metrics. Pure. */
#ifndef ROOST_HEALTH_HEALTH_REPORT_H
#define ROOST_HEALTH_HEALTH_REPORT_H

#include "buffer.h"
#include "health.h"

/* Append TEXT in lines of at most COLUMNS, with LABEL in the margin of the first. */
void health_report_lines(struct buffer *to, const char *label, const char *text, size_t columns);
/* Append a problem's title, text and advice, in lines of at most COLUMNS. */
void health_report_problem(const struct health_problem *p, size_t columns, struct buffer *to);
/* The same within the list of all problems, where one that repeats an earlier one is left out or shortened. */
void health_report_in_list(const struct health_problem *p, size_t columns, struct buffer *to);
/* Append the line "OK" or "UNKNOWN", unless a problem is worse than a notice. */
void health_report_verdict(const struct health *h, struct buffer *to);
/* Append that line, all problems, and their effect. Each sentence stays on one line, for grep. */
void health_report_text(const struct health *h, struct buffer *to);
/* The title of the worst problem above a notice, or else a verdict such as "All is well". */
struct problem_text health_report_title(const struct health *h);
/* The caller has the reference. */
json_t *health_report_json(const struct health *h);
void health_report_metrics(const struct health *h, struct buffer *to);

#endif
