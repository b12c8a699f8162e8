/* health_report.h - the problems as text, JSON and metrics. Pure. */
#ifndef ROOST_HEALTH_HEALTH_REPORT_H
#define ROOST_HEALTH_HEALTH_REPORT_H

#include "buffer.h"
#include "health.h"

/* Append a problem and its advice, in lines of at most COLUMNS. */
void health_report_problem(const struct health_problem *p, size_t columns, struct buffer *to);
/* Append the line "OK" or "UNKNOWN", unless a problem is worse than a notice. */
void health_report_verdict(const struct health *h, struct buffer *to);
/* Append that line and all problems. Each sentence stays on one line, for grep. */
void health_report_text(const struct health *h, struct buffer *to);
/* The caller has the reference. */
json_t *health_report_json(const struct health *h);
void health_report_metrics(const struct health *h, struct buffer *to);

#endif
