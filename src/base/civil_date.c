/* civil_date.c - Howard Hinnant's algorithms, with eras of 400 years, and years that begin in March. */
#include "civil_date.h"

int64_t civil_days(int year, int month, int day)
{
	int64_t y = month <= 2 ? year - 1 : year;
	int64_t era = (y >= 0 ? y : y - 399) / 400;
	int64_t of_era = y - era * 400;
	int64_t of_year = (153 * (month + (month > 2 ? -3 : 9)) + 2) / 5 + day - 1;

	return era * 146097 + of_era * 365 + of_era / 4 - of_era / 100 + of_year - 719468;
}

void civil_date(int64_t days, int *year, int *month, int *day)
{
	int64_t z = days + 719468;
	int64_t era = (z >= 0 ? z : z - 146096) / 146097;
	int64_t of_era = z - era * 146097;
	int64_t y = (of_era - of_era / 1460 + of_era / 36524 - of_era / 146096) / 365;
	int64_t of_year = of_era - (365 * y + y / 4 - y / 100);
	int64_t m = (5 * of_year + 2) / 153;

	*day = (int)(of_year - (153 * m + 2) / 5 + 1);
	*month = (int)(m < 10 ? m + 3 : m - 9);
	*year = (int)(y + era * 400 + (*month <= 2));
}

const char *civil_month_name(int month)
{
	static const char names[][4] = { "Jan", "Feb", "Mar", "Apr", "May", "Jun",
		                         "Jul", "Aug", "Sep", "Oct", "Nov", "Dec" };

	return names[month - 1];
}

int civil_read_month(struct cursor *c)
{
	for (int month = 1; month <= 12; month++) {
		if (cursor_take_nocase(c, bytes_of(civil_month_name(month))))
			return month;
	}
	return 0;
}

bool civil_read_digits(struct cursor *c, size_t min, size_t max, int *v_r)
{
	size_t n = 0;
	int v = 0;

	while (n < max && !cursor_at_end(c) && ascii_is_digit(*c->p)) {
		v = v * 10 + (*c->p++ - '0');
		n++;
	}
	*v_r = v;
	return n >= min;
}
