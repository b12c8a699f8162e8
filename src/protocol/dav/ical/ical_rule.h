/* ical_rule.h - recurrence rules (RFC 5545 section 3.3.10), in local time. Pure.
 *
 * The iterator of libical 3.0 is used only for simple rules of RFC 7529, because its work cannot be bounded in general:
 * one call searches for thousands of years for a day that does not exist, whatever UNTIL is. */
#ifndef ROOST_PROTOCOL_DAV_ICAL_RULE_H
#define ROOST_PROTOCOL_DAV_ICAL_RULE_H

#include "ical_time.h"

enum ical_frequency { ICAL_SECONDLY, ICAL_MINUTELY, ICAL_HOURLY, ICAL_DAILY, ICAL_WEEKLY, ICAL_MONTHLY, ICAL_YEARLY };

enum ical_by {
	ICAL_BY_SECOND,
	ICAL_BY_MINUTE,
	ICAL_BY_HOUR,
	ICAL_BY_MONTH_DAY,
	ICAL_BY_YEAR_DAY,
	ICAL_BY_WEEK,
	ICAL_BY_MONTH,
	ICAL_BY_POSITION,
	ICAL_BY_MONDAY, /* and six more days. The number 0 stands for each such day */
	ICAL_BY_COUNT = ICAL_BY_MONDAY + 7
};

/* Numbers from -366 to 366. */
struct ical_numbers {
	bool is_given;
	uint64_t bits[12];
};

/* A calendar system that RSCALE names. */
struct ical_scale {
	const char *name;
	int months;
	int first_leap_month, last_leap_month;
	int64_t steps; /* for an instance */
};

enum ical_skip { ICAL_OMIT, ICAL_BACKWARD, ICAL_FORWARD };

/* What RFC 7529 adds to a rule. */
struct ical_scaled_rule {
	const struct ical_scale *scale; /* NULL: it is unknown */
	enum ical_skip skip;
	int month, day; /* the last BYMONTH and BYMONTHDAY, or 0 */
	bool is_leap_month;
};

enum ical_method {
	ICAL_PLAIN,
	ICAL_SCALED,     /* it needs RFC 7529, and names one day of each month or year */
	ICAL_UNSUPPORTED /* it needs more of RFC 7529 */
};

struct ical_rule {
	enum ical_frequency frequency;
	int64_t start; /* DTSTART */
	int64_t interval;
	int64_t count; /* 0: none */
	int64_t until; /* inclusive; INT64_MAX: none. The caller converts it to local time */
	enum ical_form until_form;
	int week_start; /* 0 is Monday */
	bool has_weekdays;
	enum ical_method method;
	struct ical_scaled_rule scaled;
	int item_count; /* in the text of all BY parts */
	struct ical_numbers by[ICAL_BY_COUNT];
};

static inline bool ical_has_number(const struct ical_numbers *set, int64_t number)
{
	return set->bits[(number + 366) / 64] >> (number + 366) % 64 & 1;
}

/* 0 is Monday. */
static inline int ical_weekday(int64_t days)
{
	return (int)ical_modulo(days + 3, 7);
}

/* Read the rule of a component that starts at START, and fill in what the rule leaves to that. False: malformed. */
bool ical_rule_read(struct bytes text, int64_t start, bool is_date, struct ical_rule *rule_r);

typedef bool ical_time_fn(void *arg, int64_t local);
/* Call FN, until it returns false, for the times of RULE from FROM to TO inclusive, in ascending order. The rule's
 * start is never among them. Each step, such as testing a day, reduces *STEPS. False: the steps were used up, or the
 * rule is unsupported. */
bool ical_rule_expand(const struct ical_rule *rule, int64_t from, int64_t to, int64_t *steps, ical_time_fn *fn,
                      void *arg);
/* Its part for ICAL_SCALED, with FROM and TO already limited to the rule's. */
bool ical_scaled_rule_expand(const struct ical_rule *rule, int64_t from, int64_t to, int64_t *steps, ical_time_fn *fn,
                             void *arg);

#endif
