/* ical_rule.h - recurrence rules (RFC 5545 section 3.3.10), in local time. Pure.
 *
 * The iterator of libical 3.0 is not used, because its work cannot be bounded: one call scans up to the year 20000 for
 * a day that does not exist, whatever UNTIL is. */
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

struct ical_rule {
	enum ical_frequency frequency;
	int64_t start; /* DTSTART */
	int64_t interval;
	int64_t count; /* 0: none */
	int64_t until; /* inclusive; INT64_MAX: none. The caller converts it to local time */
	enum ical_form until_form;
	int week_start; /* 0 is Monday */
	bool has_weekdays;
	bool is_foreign; /* it needs RFC 7529, and cannot be expanded */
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

/* Call FN, until it returns false, for the times of RULE from FROM to TO inclusive, in ascending order. The rule's
 * start is never among them. Each step, such as testing a day, reduces *STEPS. False: the steps were used up, or the
 * rule is foreign. */
bool ical_rule_expand(const struct ical_rule *rule, int64_t from, int64_t to, int64_t *steps,
                      bool (*fn)(void *arg, int64_t local), void *arg);

#endif
