/* mime_date.c - the Date field. */
#include "civil_date.h"
#include "mime_private.h"

static bool take_int(struct cursor *c, int *v_r)
{
	mime_skip_cfws(c);
	return civil_read_digits(c, 1, 6, v_r);
}

/* RFC 5322 section 4.3: obsolete zones; what is unknown counts as UTC. */
static int take_zone(struct cursor *c)
{
	static const struct {
		const char *name;
		int hours;
	} zones[] = { { "EST", -5 }, { "EDT", -4 }, { "CST", -6 }, { "CDT", -5 },
		      { "MST", -7 }, { "MDT", -6 }, { "PST", -8 }, { "PDT", -7 } };
	int sign = 0, zone;

	mime_skip_cfws(c);
	if (cursor_take(c, '+'))
		sign = 1;
	else if (cursor_take(c, '-'))
		sign = -1;
	if (sign != 0 && take_int(c, &zone) && zone % 100 < 60 && zone < 2400)
		return sign * (zone / 100 * 3600 + zone % 100 * 60);
	for (size_t i = 0; i < sizeof(zones) / sizeof(zones[0]); i++) {
		if (cursor_take_nocase(c, bytes_of(zones[i].name)))
			return zones[i].hours * 3600;
	}
	return 0;
}

bool mime_date_and_zone(struct bytes body, int64_t *seconds_r, int64_t *local_days_r, int *zone_r)
{
	struct cursor c = cursor_of(body);
	int day, month, year, hour = 0, minute = 0, second = 0;
	size_t comma = bytes_find(body, ',');

	if (comma < body.n)
		c.p += comma + 1;
	if (!take_int(&c, &day))
		return false;
	mime_skip_cfws(&c);
	(void)cursor_take(&c, '-');
	month = civil_read_month(&c);
	while (!cursor_at_end(&c) && ascii_is_alpha(*c.p))
		c.p++;
	(void)cursor_take(&c, '-');
	if (month == 0 || !take_int(&c, &year) || day < 1 || day > 31)
		return false;
	year += year < 50 ? 2000 : year < 1000 ? 1900 : 0;
	if (year > 9999)
		return false;
	if (take_int(&c, &hour) && cursor_take(&c, ':') && take_int(&c, &minute) && cursor_take(&c, ':'))
		(void)take_int(&c, &second);
	if (hour > 24 || minute > 60 || second > 61)
		return false;
	*local_days_r = civil_days(year, month, day);
	*zone_r = take_zone(&c) / 60;
	*seconds_r = *local_days_r * 86400 + hour * 3600 + minute * 60 + second - *zone_r * 60;
	return true;
}

bool mime_date(struct bytes body, int64_t *seconds_r, int64_t *local_days_r)
{
	int zone;

	return mime_date_and_zone(body, seconds_r, local_days_r, &zone);
}
