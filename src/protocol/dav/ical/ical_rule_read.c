/* ical_rule_read.c - reads a recurrence rule. */
#include "ical_rule.h"

#include "civil_date.h"
#include "vobject.h"

#define ICAL_MAX_RULE_BYTES 8192

static const char *const rule_frequencies[] = {
	"SECONDLY", "MINUTELY", "HOURLY", "DAILY", "WEEKLY", "MONTHLY", "YEARLY"
};
static const char *const rule_weekdays[] = { "MO", "TU", "WE", "TH", "FR", "SA", "SU" };

static const struct {
	const char *name;
	int min, max;
} rule_lists[ICAL_BY_MONDAY] = {
	[ICAL_BY_SECOND] = { "BYSECOND", 0, 60 },
	[ICAL_BY_MINUTE] = { "BYMINUTE", 0, 59 },
	[ICAL_BY_HOUR] = { "BYHOUR", 0, 23 },
	[ICAL_BY_MONTH_DAY] = { "BYMONTHDAY", -31, 31 },
	[ICAL_BY_YEAR_DAY] = { "BYYEARDAY", -366, 366 },
	[ICAL_BY_WEEK] = { "BYWEEKNO", -53, 53 },
	[ICAL_BY_MONTH] = { "BYMONTH", 1, 13 },
	[ICAL_BY_POSITION] = { "BYSETPOS", -366, 366 },
};

/* The first is the default. */
static const struct ical_scale rule_scales[] = {
	{ "GREGORIAN", 12, 0, 0, 200 },    { "CHINESE", 12, 1, 12, 3000 }, { "DANGI", 12, 1, 12, 3000 },
	{ "HEBREW", 12, 5, 5, 200 },       { "ISLAMIC", 12, 0, 0, 3000 },  { "ISLAMIC-CIVIL", 12, 0, 0, 200 },
	{ "ISLAMIC-TBLA", 12, 0, 0, 200 }, { "PERSIAN", 12, 0, 0, 200 },   { "INDIAN", 12, 0, 0, 200 },
	{ "ETHIOPIC", 13, 0, 0, 200 },     { "COPTIC", 13, 0, 0, 200 },    { "ISLAMIC-UMALQURA", 12, 0, 0, 3000 },
};

static const struct ical_scale *rule_scale_named(struct bytes name)
{
	for (size_t i = 0; i < sizeof(rule_scales) / sizeof(rule_scales[0]); i++)
		if (bytes_equal_nocase_str(name, rule_scales[i].name))
			return &rule_scales[i];
	return NULL;
}

/* The index of WORD among seven NAMES, or -1. */
static int rule_word_index(struct bytes word, const char *const names[7])
{
	int i = 6;

	while (i >= 0 && !bytes_equal_nocase_str(word, names[i]))
		i--;
	return i;
}

static void add_rule_number(struct ical_numbers *set, int64_t number)
{
	set->is_given = true;
	set->bits[(number + 366) / 64] |= UINT64_C(1) << (number + 366) % 64;
}

static bool read_rule_number(struct bytes text, int64_t min, int64_t max, int64_t *number_r)
{
	bool is_negative;
	uint64_t size;

	text = bytes_trim(text);
	is_negative = bytes_starts(text, BYTES_LIT("-"));
	if (!bytes_to_u64(bytes_from(text, is_negative || bytes_starts(text, BYTES_LIT("+"))), INT64_MAX, &size))
		return false;
	*number_r = is_negative ? -(int64_t)size : (int64_t)size;
	return *number_r >= min && *number_r <= max && (size > 0 || min == 0);
}

static bool read_rule_list(struct bytes list, enum ical_by by, struct ical_rule *rule)
{
	int64_t number;

	for (struct bytes item; vobject_split(&list, ',', &item); rule->item_count++) {
		bool is_leap = by == ICAL_BY_MONTH && item.n > 0 && ascii_upper(item.p[item.n - 1]) == 'L';

		item.n -= is_leap;
		if (!read_rule_number(item, rule_lists[by].min, rule_lists[by].max, &number))
			return false;
		add_rule_number(&rule->by[by], number);
		rule->scaled.is_leap_month |= is_leap;
		if (by == ICAL_BY_MONTH || by == ICAL_BY_MONTH_DAY)
			*(by == ICAL_BY_MONTH ? &rule->scaled.month : &rule->scaled.day) = (int)number;
	}
	return true;
}

static bool read_rule_weekdays(struct bytes list, struct ical_rule *rule)
{
	for (struct bytes item; vobject_split(&list, ',', &item); rule->item_count++) {
		int64_t number = 0;
		int day;

		item = bytes_trim(item);
		day = item.n < 2 ? -1 : rule_word_index(bytes_from(item, item.n - 2), rule_weekdays);
		if (day < 0 || (item.n > 2 && !read_rule_number(bytes_sub(item, 0, item.n - 2), -53, 255, &number)))
			return false;
		/* GroupWise writes -1 as 255. */
		add_rule_number(&rule->by[ICAL_BY_MONDAY + day], number == 255 ? -1 : number);
	}
	rule->has_weekdays = true;
	return true;
}

static bool read_rule_part(struct bytes name, struct bytes value, struct ical_rule *rule, int *frequency)
{
	if (bytes_equal_nocase_str(name, "FREQ"))
		return (*frequency = rule_word_index(value, rule_frequencies)) >= 0;
	if (bytes_equal_nocase_str(name, "BYDAY"))
		return read_rule_weekdays(value, rule);
	if (bytes_equal_nocase_str(name, "UNTIL"))
		return ical_read_time(value, &rule->until, &rule->until_form);
	if (bytes_equal_nocase_str(name, "COUNT"))
		return read_rule_number(value, 0, INT32_MAX, &rule->count);
	if (bytes_equal_nocase_str(name, "INTERVAL"))
		return read_rule_number(value, 0, INT32_MAX, &rule->interval);
	if (bytes_equal_nocase_str(name, "WKST"))
		return (rule->week_start = rule_word_index(value, rule_weekdays)) >= 0;
	for (enum ical_by by = 0; by < ICAL_BY_MONDAY; by++)
		if (bytes_equal_nocase_str(name, rule_lists[by].name))
			return read_rule_list(value, by, rule);
	if (bytes_equal_nocase_str(name, "RSCALE"))
		rule->scaled.scale = rule_scale_named(value);
	else if (bytes_equal_nocase_str(name, "SKIP"))
		rule->scaled.skip = bytes_equal_nocase_str(value, "OMIT")      ? ICAL_OMIT
		                    : bytes_equal_nocase_str(value, "FORWARD") ? ICAL_FORWARD
		                                                               : ICAL_BACKWARD;
	else
		return bytes_starts_nocase(name, BYTES_LIT("X-"));
	return true;
}

static void complete_rule_days(struct ical_rule *rule)
{
	int64_t days = ical_floor(rule->start, ICAL_DAY);
	int year, month, day;

	if (rule->frequency < ICAL_WEEKLY || rule->has_weekdays || rule->by[ICAL_BY_MONTH_DAY].is_given ||
	    rule->by[ICAL_BY_YEAR_DAY].is_given)
		return;
	if (rule->frequency == ICAL_WEEKLY || rule->by[ICAL_BY_WEEK].is_given) {
		add_rule_number(&rule->by[ICAL_BY_MONDAY + ical_weekday(days)], 0);
		rule->has_weekdays = true;
		return;
	}
	civil_date(days, &year, &month, &day);
	add_rule_number(&rule->by[ICAL_BY_MONTH_DAY], day);
	if (rule->frequency == ICAL_YEARLY && !rule->by[ICAL_BY_MONTH].is_given)
		add_rule_number(&rule->by[ICAL_BY_MONTH], month);
}

static void complete_rule_times(struct ical_rule *rule, bool is_date)
{
	int64_t second = ical_modulo(rule->start, ICAL_DAY);
	const int64_t of_start[] = { second % 60, second / 60 % 60, second / 3600 };

	for (unsigned by = ICAL_BY_SECOND; by <= ICAL_BY_HOUR; by++) {
		if (is_date)
			rule->by[by] = (struct ical_numbers){ 0 };
		if (!rule->by[by].is_given && (is_date || (unsigned)rule->frequency > by))
			add_rule_number(&rule->by[by], of_start[by]);
	}
}

static bool needs_rule_scale(const struct ical_rule *rule)
{
	const struct ical_numbers *days = &rule->by[ICAL_BY_MONTH_DAY];
	bool can_miss = false;

	if (rule->scaled.scale != rule_scales)
		return rule->frequency >= ICAL_MONTHLY || days->is_given || rule->by[ICAL_BY_MONTH].is_given ||
		       rule->by[ICAL_BY_YEAR_DAY].is_given;
	for (int day = 29; day <= 31; day++)
		can_miss |= ical_has_number(days, day) || ical_has_number(days, -day);
	return can_miss && rule->frequency >= ICAL_MONTHLY && rule->scaled.skip != ICAL_OMIT;
}

/* libical 3.0 miscounts the intervals of such rules. */
static bool names_one_rule_day(const struct ical_rule *rule)
{
	const struct ical_scaled_rule *r = &rule->scaled;

	if (r->scale == NULL || rule->interval > 1 || r->day < -1 ||
	    rule->item_count != (r->month != 0) + (r->day != 0))
		return false;
	if (r->month == 0)
		return rule->frequency == ICAL_MONTHLY || (rule->frequency == ICAL_YEARLY && r->day == 0);
	return rule->frequency == ICAL_YEARLY && r->month <= r->scale->months &&
	       (!r->is_leap_month || (r->month >= r->scale->first_leap_month && r->month <= r->scale->last_leap_month));
}

bool ical_rule_read(struct bytes text, int64_t start, bool is_date, struct ical_rule *rule_r)
{
	int frequency = -1;

	*rule_r = (struct ical_rule){
		.start = start, .until = INT64_MAX, .until_form = ICAL_LOCAL, .scaled.scale = rule_scales
	};
	if (text.n > ICAL_MAX_RULE_BYTES)
		return false;
	for (struct bytes part; vobject_split(&text, ';', &part);) {
		size_t equals = bytes_find(part, '=');
		struct bytes value = bytes_trim(bytes_from(part, equals + 1));

		if (value.n > 0 && !read_rule_part(bytes_trim(bytes_sub(part, 0, equals)), value, rule_r, &frequency))
			return false;
	}
	if (frequency < 0)
		return false;
	rule_r->frequency = (enum ical_frequency)frequency;
	rule_r->interval = ical_max(rule_r->interval, 1);
	if (rule_r->until_form == ICAL_DATE)
		rule_r->until += ICAL_DAY - 1;
	complete_rule_days(rule_r);
	complete_rule_times(rule_r, is_date);
	if (needs_rule_scale(rule_r))
		rule_r->method = names_one_rule_day(rule_r) ? ICAL_SCALED : ICAL_UNSUPPORTED;
	return rule_r->scaled.scale != rule_scales ||
	       !(rule_r->scaled.is_leap_month || ical_has_number(&rule_r->by[ICAL_BY_MONTH], 13));
}
