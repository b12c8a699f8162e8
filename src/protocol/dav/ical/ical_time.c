/* ical_time.c - RFC 5545 sections 3.3.4 to 3.3.6. */
#include "ical_time.h"

#include "civil_date.h"
#include "cursor.h"
#include "ical.h"

static bool read_time_digits(struct cursor *c, size_t count, int max, int *value_r)
{
	return civil_read_digits(c, count, count, value_r) && *value_r <= max;
}

bool ical_read_time(struct bytes text, int64_t *local_r, enum ical_form *form_r)
{
	struct cursor c = cursor_of(bytes_trim(text));
	int year, month, day, hour = 0, minute = 0, second = 0;
	int64_t days;

	if (!read_time_digits(&c, 4, 9999, &year) || !read_time_digits(&c, 2, 12, &month) ||
	    !read_time_digits(&c, 2, 31, &day) || month == 0 || day == 0)
		return false;
	days = civil_days(year, month, day);
	if (day > 28 && month < 12 && days >= civil_days(year, month + 1, 1))
		return false;
	*form_r = ICAL_DATE;
	if (cursor_take(&c, 'T') || cursor_take(&c, 't')) {
		if (!read_time_digits(&c, 2, 23, &hour) || !read_time_digits(&c, 2, 59, &minute) ||
		    !read_time_digits(&c, 2, 60, &second))
			return false;
		*form_r = ICAL_LOCAL;
	}
	if ((cursor_take(&c, 'Z') || cursor_take(&c, 'z')) && *form_r == ICAL_LOCAL)
		*form_r = ICAL_UTC;
	*local_r = days * ICAL_DAY + hour * 3600 + minute * 60 + ical_min(second, 59);
	return cursor_at_end(&c);
}

struct bytes ical_time_text(int64_t local, enum ical_form form, struct arena *a)
{
	int64_t time = ical_max(ICAL_MIN_TIME, ical_min(local, ICAL_MAX_TIME));
	int year, month, day, second = (int)ical_modulo(time, ICAL_DAY);
	const char *text;

	civil_date(ical_floor(time, ICAL_DAY), &year, &month, &day);
	text = arena_printf(a, "%04d%02d%02dT%02d%02d%02dZ", year, month, day, second / 3600, second / 60 % 60,
	                    second % 60);
	return bytes_make(text, form == ICAL_DATE ? 8 : form == ICAL_LOCAL ? 15 : 16);
}

bool ical_read_utc(struct bytes text, int64_t *time_r)
{
	enum ical_form form;
	int64_t time;

	if (!ical_read_time(text, &time, &form) || form != ICAL_UTC)
		return false;
	*time_r = time;
	return true;
}

struct bytes ical_utc(int64_t time, struct arena *a)
{
	return ical_time_text(time, ICAL_UTC, a);
}

bool ical_read_duration(struct bytes text, struct ical_length *length_r)
{
	static const int64_t seconds[] = { 7 * ICAL_DAY, ICAL_DAY, 3600, 60, 1 };
	const int64_t max = ICAL_MAX_TIME - ICAL_MIN_TIME;
	struct cursor c = cursor_of(bytes_trim(text));
	int64_t sign = cursor_take(&c, '-') ? -1 : 1, sums[2] = { 0, 0 };

	(void)cursor_take(&c, '+');
	if (!cursor_take_nocase(&c, BYTES_LIT("P")) || cursor_at_end(&c))
		return false;
	while (!cursor_at_end(&c)) {
		const uint8_t *digits = c.p;
		int64_t number = 0;
		size_t unit;

		if (cursor_take_nocase(&c, BYTES_LIT("T")))
			continue;
		while (!cursor_at_end(&c) && ascii_is_digit(*c.p) && number <= max)
			number = number * 10 + (*c.p++ - '0');
		if (c.p == digits || cursor_at_end(&c))
			return false;
		unit = bytes_find(BYTES_LIT("WDHMS"), ascii_upper(*c.p++));
		if (unit == 5 || (sums[unit >= 2] += number * seconds[unit]) > max)
			return false;
	}
	*length_r = (struct ical_length){ sign * sums[0], sign * sums[1] };
	return true;
}
