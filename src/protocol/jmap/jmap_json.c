/* jmap_json.c - reads and writes dates. */
#include "jmap_json.h"

#include <stdio.h>
#include <time.h>

#include "chars.h"
#include "cursor.h"

#define FIRST_SECOND (-62167219200ll) /* of the year 0 */
#define LAST_SECOND 253402300799ll    /* of the year 9999 */

/* Take DIGITS digits of at most MAX, and then the byte AFTER unless that is 0. */
static bool take_date_field(struct cursor *c, size_t digits, uint64_t max, uint8_t after, int *field_r)
{
	struct bytes text;
	uint64_t value;

	if (!cursor_bytes(c, digits, &text) || !bytes_to_u64(text, max, &value))
		return false;
	*field_r = (int)value;
	return after == 0 || cursor_take(c, after);
}

static bool take_zone(struct cursor *c, int *zone_r)
{
	const int sign = cursor_take(c, '+') ? 1 : cursor_take(c, '-') ? -1 : 0;
	int hours, minutes;

	if (sign == 0 || !take_date_field(c, 2, 23, ':', &hours) || !take_date_field(c, 2, 59, 0, &minutes))
		return false;
	*zone_r = sign * (hours * 60 + minutes);
	return true;
}

bool jmap_read_date(const json_t *value, int64_t *seconds_r, int *zone_r)
{
	struct cursor c = cursor_of(jmap_bytes(value));
	struct tm tm = { 0 };
	int day, second, zone = 0;

	if (!take_date_field(&c, 4, 9999, '-', &tm.tm_year) || !take_date_field(&c, 2, 12, '-', &tm.tm_mon) ||
	    !take_date_field(&c, 2, 31, 'T', &day) || !take_date_field(&c, 2, 23, ':', &tm.tm_hour) ||
	    !take_date_field(&c, 2, 59, ':', &tm.tm_min) || !take_date_field(&c, 2, 60, 0, &second) || tm.tm_mon == 0)
		return false;
	if (cursor_take(&c, '.')) {
		const uint8_t *fraction = c.p;

		while (!cursor_at_end(&c) && ascii_is_digit(*c.p))
			c.p++;
		if (c.p == fraction)
			return false;
	}
	if ((!cursor_take(&c, 'Z') && (zone_r == NULL || !take_zone(&c, &zone))) || !cursor_at_end(&c))
		return false;
	tm.tm_year -= 1900;
	tm.tm_mon--;
	tm.tm_mday = day;
	*seconds_r = (int64_t)timegm(&tm) + second - (int64_t)zone * 60;
	if (zone_r != NULL)
		*zone_r = zone;
	return tm.tm_mday == day; /* timegm() moves a day that the month does not have */
}

/* Returns the end. A page of emails has a hundred dates, for which printf() is too slow. */
static char *put_date_number(char *to, int value, int digits, char separator)
{
	for (int i = digits - 1; i >= 0; i--, value /= 10)
		to[i] = (char)('0' + value % 10);
	to[digits] = separator;
	return to + digits + 1;
}

json_t *jmap_date(int64_t seconds, int zone)
{
	const int64_t shift = (int64_t)zone * 60;
	const time_t local = seconds < FIRST_SECOND - shift  ? FIRST_SECOND
	                     : seconds > LAST_SECOND - shift ? LAST_SECOND
	                                                     : seconds + shift;
	const int offset = zone < 0 ? -zone : zone;
	char text[sizeof("2030-01-31T12:00:00+01:00")], *end;
	struct tm tm;

	(void)gmtime_r(&local, &tm);
	end = put_date_number(text, tm.tm_year + 1900, 4, '-');
	end = put_date_number(end, tm.tm_mon + 1, 2, '-');
	end = put_date_number(end, tm.tm_mday, 2, 'T');
	end = put_date_number(end, tm.tm_hour, 2, ':');
	end = put_date_number(end, tm.tm_min, 2, ':');
	end = put_date_number(end, tm.tm_sec, 2, zone == 0 ? 'Z' : zone < 0 ? '-' : '+');
	*end = '\0';
	if (zone != 0)
		(void)put_date_number(put_date_number(end, offset / 60, 2, ':'), offset % 60, 2, '\0');
	return json_string_nocheck(text);
}
