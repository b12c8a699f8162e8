/* time_option.c - the forms of RFC 3339, also without seconds or a zone. */
#include "time_option.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

#include "bytes.h"

static bool parse_time(const char *text, uint64_t *seconds_r)
{
	static const char *const formats[] = { "%Y-%m-%d",          "%Y-%m-%dT%H:%M",      "%Y-%m-%dT%H:%M%z",
		                               "%Y-%m-%dT%H:%M:%S", "%Y-%m-%dT%H:%M:%S%z", "%Y-%m-%d %H:%M",
		                               "%Y-%m-%d %H:%M:%S" };

	if (bytes_to_u64(bytes_of(text), INT64_MAX, seconds_r))
		return true;
	for (size_t i = 0; i < sizeof(formats) / sizeof(formats[0]); i++) {
		struct tm tm = { 0 };
		const char *end = strptime(text, formats[i], &tm);
		const long offset = tm.tm_gmtoff;
		time_t seconds;

		if (end == NULL || *end != '\0')
			continue;
		seconds = timegm(&tm) - offset;
		*seconds_r = seconds < 0 ? 0 : (uint64_t)seconds;
		return true;
	}
	return false;
}

/* A fraction of a second is ignored. */
bool time_option_parse(const char *text, uint64_t *seconds_r)
{
	const size_t dot = strlen("2026-01-31T14:30:00");
	const size_t digits = strcspn(text, ".") == dot && text[dot] == '.' ? strspn(text + dot + 1, "0123456789") : 0;
	char shortened[64];

	if (digits == 0)
		return parse_time(text, seconds_r);
	(void)snprintf(shortened, sizeof(shortened), "%.*s%.16s", (int)dot, text, text + dot + 1 + digits);
	return parse_time(shortened, seconds_r);
}
