/* civil_date.h - dates of the Gregorian calendar as days since 1970-01-01. Pure. */
#ifndef ROOST_BASE_CIVIL_DATE_H
#define ROOST_BASE_CIVIL_DATE_H

#include <stdint.h>

/* MONTH is from 1 to 12. A DAY that the month does not have continues into the next. */
int64_t civil_days(int year, int month, int day);
void civil_date(int64_t days, int *year, int *month, int *day);

#endif
