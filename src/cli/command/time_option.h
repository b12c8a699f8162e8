/* time_option.h - a point in time as the value of an option. Pure. */
#ifndef ROOST_CLI_TIME_OPTION_H
#define ROOST_CLI_TIME_OPTION_H

#include <stdint.h>

#define TIME_OPTION_EXPECTS "a date as YYYY-MM-DD, or seconds since 1970, or a time such as 2026-01-31T14:30:00Z"
#define TIME_OPTION_FORMS \
	"`2026-01-31` or `2026-01-31T14:30:00Z` in UTC, a time with an offset such as `+01:00`, or a number of " \
	"seconds since 1970"

bool time_option_parse(const char *text, uint64_t *seconds_r);

#endif
