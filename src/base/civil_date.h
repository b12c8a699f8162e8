/* civil_date.h - dates of the Gregorian calendar as days since 1970-01-01, and their fields in text. Pure. */
#ifndef ROOST_BASE_CIVIL_DATE_H
#define ROOST_BASE_CIVIL_DATE_H

#include "cursor.h"

/* MONTH is from 1 to 12. A DAY that the month does not have continues into the next. */
int64_t civil_days(int year, int month, int day);
void civil_date(int64_t days, int *year, int *month, int *day);

/* Returns the English abbreviation of MONTH, such as "Jan" for 1. */
const char *civil_month_name(int month);
/* Reads such an abbreviation in any case, and returns its month, or 0. */
int civil_read_month(struct cursor *c);
/* Reads up to MAX digits, which is at most 9, and returns whether there were at least MIN. Always sets *V_R. */
bool civil_read_digits(struct cursor *c, size_t min, size_t max, int *v_r);

#endif
