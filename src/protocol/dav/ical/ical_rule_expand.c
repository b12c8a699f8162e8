/* ical_rule_expand.c - expands a rule one period at a time: a year, a month, a week, a day, or less. The times of a
 * period are never listed, but computed from their index, so that a period of millions costs as little as any. */
#include "ical_rule.h"

#include "civil_date.h"

#define RULE_SETUP_STEPS 10

static const int64_t rule_unit_seconds[] = { 1, 60, 3600, ICAL_DAY, 7 * ICAL_DAY };

struct rule_run {
	const struct ical_rule *rule;
	int64_t *steps;
	/* The seconds, minutes and hours that are added to each base. */
	uint8_t times[3][60];
	int64_t time_counts[3], per_base;
	/* The current period: the starts of its days, or its own start; and the indexes that BYSETPOS selects. */
	int64_t bases[366], base_count;
	int32_t selected[2 * 366];
	int64_t size;
};

/* Whether SET has NUMBER, which counts from 1 to COUNT, or its negative equivalent. */
static bool has_rule_ordinal(const struct ical_numbers *set, int64_t number, int64_t count)
{
	return ical_has_number(set, number) || ical_has_number(set, number - count - 1);
}

static int64_t rule_month_start(int64_t months)
{
	return civil_days((int)ical_floor(months, 12), (int)ical_modulo(months, 12) + 1, 1);
}

/* A week belongs to the year of its fourth day. */
static bool is_in_rule_weeks(const struct ical_rule *r, int64_t days)
{
	int64_t middle = days - (ical_weekday(days) - r->week_start + 7) % 7 + 3, week;
	int year, month, day;

	civil_date(middle, &year, &month, &day);
	week = (middle - civil_days(year, 1, 1)) / 7 + 1;
	return has_rule_ordinal(&r->by[ICAL_BY_WEEK], week, week + (civil_days(year, 12, 31) - middle) / 7);
}

static bool is_rule_day(const struct ical_rule *r, int64_t days)
{
	const struct ical_numbers *weekday = &r->by[ICAL_BY_MONDAY + ical_weekday(days)];
	int64_t first, end;
	int year, month, day;

	if (r->has_weekdays && !weekday->is_given)
		return false;
	civil_date(days, &year, &month, &day);
	if (r->by[ICAL_BY_MONTH].is_given && !ical_has_number(&r->by[ICAL_BY_MONTH], month))
		return false;
	first = days - day + 1;
	end = rule_month_start(year * 12 + month);
	if (r->by[ICAL_BY_MONTH_DAY].is_given && !has_rule_ordinal(&r->by[ICAL_BY_MONTH_DAY], day, end - first))
		return false;
	if (r->by[ICAL_BY_YEAR_DAY].is_given &&
	    !has_rule_ordinal(&r->by[ICAL_BY_YEAR_DAY], days - civil_days(year, 1, 0),
	                      civil_days(year + 1, 1, 1) - civil_days(year, 1, 1)))
		return false;
	if (r->by[ICAL_BY_WEEK].is_given && !is_in_rule_weeks(r, days))
		return false;
	if (!r->has_weekdays || ical_has_number(weekday, 0) || r->frequency < ICAL_MONTHLY)
		return true;
	if (r->frequency == ICAL_YEARLY && !r->by[ICAL_BY_MONTH].is_given) {
		first = civil_days(year, 1, 1);
		end = civil_days(year + 1, 1, 1);
	}
	return has_rule_ordinal(weekday, (days - first) / 7 + 1, (days - first) / 7 + 1 + (end - 1 - days) / 7);
}

/* The number of the period that contains LOCAL, and the reverse. */
static int64_t rule_period_of(const struct ical_rule *r, int64_t local)
{
	int year, month, day;

	if (r->frequency == ICAL_WEEKLY)
		return ical_floor(ical_floor(local, ICAL_DAY) + 3 - r->week_start, 7);
	if (r->frequency < ICAL_WEEKLY)
		return ical_floor(local, rule_unit_seconds[r->frequency]);
	civil_date(ical_floor(local, ICAL_DAY), &year, &month, &day);
	return r->frequency == ICAL_YEARLY ? year : year * 12 + month - 1;
}

static int64_t rule_period_start(const struct ical_rule *r, int64_t period)
{
	if (r->frequency == ICAL_WEEKLY)
		return (period * 7 - 3 + r->week_start) * ICAL_DAY;
	if (r->frequency < ICAL_WEEKLY)
		return period * rule_unit_seconds[r->frequency];
	return rule_month_start(r->frequency == ICAL_YEARLY ? period * 12 : period) * ICAL_DAY;
}

/* The first period from PERIOD on that the interval selects. */
static int64_t next_rule_period(const struct ical_rule *r, int64_t period)
{
	return period + ical_modulo(rule_period_of(r, r->start) - period, r->interval);
}

static void collect_rule_days(struct rule_run *run, int64_t first, int64_t end)
{
	for (int64_t days = first; days < end; days++)
		if (is_rule_day(run->rule, days))
			run->bases[run->base_count++] = days * ICAL_DAY;
	*run->steps -= end - first;
}

/* Find the bases of PERIOD. Returns the next period that can have any. */
static int64_t collect_rule_bases(struct rule_run *run, int64_t period)
{
	const struct ical_rule *r = run->rule;
	int64_t start = rule_period_start(r, period), days = ical_floor(start, ICAL_DAY);

	run->base_count = 0;
	--*run->steps;
	if (r->frequency == ICAL_YEARLY) {
		for (int64_t month = 1; month <= 12; month++)
			if (!r->by[ICAL_BY_MONTH].is_given || ical_has_number(&r->by[ICAL_BY_MONTH], month))
				collect_rule_days(run, rule_month_start(period * 12 + month - 1),
				                  rule_month_start(period * 12 + month));
		return period + 1;
	}
	if (r->frequency >= ICAL_DAILY) {
		collect_rule_days(run, days, rule_period_start(r, period + 1) / ICAL_DAY);
		return period + 1;
	}
	if (!is_rule_day(r, days))
		return rule_period_of(r, (days + 1) * ICAL_DAY);
	for (int by = ICAL_BY_HOUR; by >= (int)r->frequency; by--) {
		int64_t units = ical_floor(start, rule_unit_seconds[by]);

		if (r->by[by].is_given &&
		    !ical_has_number(&r->by[by], ical_modulo(units, by == ICAL_BY_HOUR ? 24 : 60)))
			return rule_period_of(r, (units + 1) * rule_unit_seconds[by]);
	}
	run->bases[run->base_count++] = start;
	return period + 1;
}

static void select_rule_positions(struct rule_run *run)
{
	const struct ical_numbers *positions = &run->rule->by[ICAL_BY_POSITION];
	int64_t total = run->base_count * run->per_base;

	run->size = positions->is_given ? 0 : total;
	for (int64_t i = 0; positions->is_given && i < total; i++) {
		if (i == 366)
			i = ical_max(i, total - 366);
		if ((i < 366 && ical_has_number(positions, i + 1)) ||
		    (total - i <= 366 && ical_has_number(positions, i - total)))
			run->selected[run->size++] = (int32_t)i;
		--*run->steps;
	}
}

static int64_t rule_time_at(const struct rule_run *run, int64_t index)
{
	int64_t i = run->rule->by[ICAL_BY_POSITION].is_given ? run->selected[index] : index, time = 0;

	for (int by = ICAL_BY_SECOND; by <= ICAL_BY_HOUR; by++) {
		time += run->times[by][i % run->time_counts[by]] * rule_unit_seconds[by];
		i /= run->time_counts[by];
	}
	return run->bases[i] + time;
}

/* The index of the first time of the period that is not before LOCAL. */
static int64_t rule_index_of(const struct rule_run *run, int64_t local)
{
	int64_t low = 0, high = run->size;

	if (high == 0 || local <= run->bases[0])
		return 0;
	while (low < high) {
		int64_t middle = (low + high) / 2;

		if (rule_time_at(run, middle) < local)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

static void list_rule_times(struct rule_run *run)
{
	run->per_base = 1;
	for (unsigned by = ICAL_BY_SECOND; by <= ICAL_BY_HOUR; by++) {
		bool expands = (unsigned)run->rule->frequency > by;

		run->time_counts[by] = 0;
		for (uint8_t value = 0; value < (expands ? 60 : 1); value++)
			if (!expands || ical_has_number(&run->rule->by[by], value))
				run->times[by][run->time_counts[by]++] = value;
		run->per_base *= run->time_counts[by];
	}
}

bool ical_rule_expand(const struct ical_rule *rule, int64_t from, int64_t to, int64_t *steps, ical_time_fn *fn,
                      void *arg)
{
	/* The start counts as the first instance. */
	int64_t left = rule->count > 0 ? rule->count - 1 : INT64_MAX, period, last_period;
	struct rule_run run;

	from = ical_max(from, rule->start + 1);
	to = ical_min(ical_min(to, rule->until), ICAL_MAX_TIME);
	if (from > to)
		return true;
	if (rule->method != ICAL_PLAIN)
		return rule->method == ICAL_SCALED && ical_scaled_rule_expand(rule, from, to, steps, fn, arg);
	run.rule = rule;
	run.steps = steps;
	*steps -= RULE_SETUP_STEPS;
	list_rule_times(&run);
	period = rule_period_of(rule, rule->count > 0 ? rule->start : from);
	last_period = rule_period_of(rule, to);
	while (left > 0 && (period = next_rule_period(rule, period)) <= last_period) {
		int64_t first, count;

		if (*steps <= 0)
			return false;
		period = collect_rule_bases(&run, period);
		select_rule_positions(&run);
		first = rule_index_of(&run, rule->start + 1);
		count = ical_min(run.size - first, left);
		left -= count;
		for (int64_t i = rule_index_of(&run, from); i < first + count; i++) {
			int64_t time = rule_time_at(&run, i);

			if (time > to || !fn(arg, time))
				return true;
			if (--*steps <= 0)
				return false;
		}
	}
	return true;
}
