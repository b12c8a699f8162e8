/* ical_library.c - writes VTIMEZONEs and expands the rules of RFC 7529. libical sees only checked names and numbers.
 *
 * One call of its iterator searches until it finds an instance. So it always gets SKIP=BACKWARD or SKIP=FORWARD, with
 * which every period has one. SKIP=OMIT leaves the days on which both agree. */
#include "ical_rule.h"

#include <libical/ical.h>
#include <pthread.h>
#include <stdio.h>

#include "civil_date.h"
#include "ical.h"
#include "ical_zone.h"
#include "library.h"

#define SCALE_FIRST_YEAR 1600
#define SCALE_LAST_YEAR 2400
#define SCALE_JUMP_MARGIN (100 * ICAL_DAY)

/* clang-format off */
#define LIBICAL_FUNCTIONS(F) \
	F(icalcomponent_as_ical_string_r) F(icalerror_clear_errno) F(icalerror_set_errors_are_fatal) \
	F(icalmemory_free_buffer) F(icalrecur_iterator_free) F(icalrecur_iterator_new) F(icalrecur_iterator_next) \
	F(icalrecur_iterator_set_start) F(icalrecurrencetype_from_string) F(icaltime_is_null_time) \
	F(icaltimezone_get_builtin_timezone) F(icaltimezone_get_component) F(icaltimezone_get_utc_timezone)
/* clang-format on */
#define LIBICAL_SYMBOL(name) { #name, &libical.name },

static struct {
	LIBICAL_FUNCTIONS(LIBRARY_POINTER)
} libical;

struct scale_walk {
	icalrecur_iterator *iterator;
	int64_t day; /* the latest instance. INT64_MAX: there is none */
};

static bool load_libical(void)
{
	static const struct library_symbol symbols[] = { LIBICAL_FUNCTIONS(LIBICAL_SYMBOL){ 0 } };
	static struct library library = { .file = libical_file, .package = "libical", .symbols = symbols };

	return library_load(&library, NULL);
}

void ical_system_zone(const char *name, struct buffer *to)
{
	/* The library adds to its list of zones without a lock. */
	static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
	icaltimezone *zone;
	icalcomponent *definition;

	if (!load_libical())
		return;
	pthread_mutex_lock(&lock);
	libical.icalerror_set_errors_are_fatal(0);
	libical.icalerror_clear_errno();
	zone = libical.icaltimezone_get_builtin_timezone(name);
	definition = zone == NULL ? NULL : libical.icaltimezone_get_component(zone);
	if (zone == libical.icaltimezone_get_utc_timezone()) {
		buffer_add_str(to, "BEGIN:VTIMEZONE\nBEGIN:STANDARD\nDTSTART:19700101T000000\nTZOFFSETTO:+0000\n"
		                   "END:STANDARD\nEND:VTIMEZONE\n");
	} else if (definition != NULL) {
		char *text = libical.icalcomponent_as_ical_string_r(definition);

		buffer_add(to, bytes_of(text));
		libical.icalmemory_free_buffer(text);
	}
	pthread_mutex_unlock(&lock);
}

static struct icaltimetype library_date(int64_t days)
{
	struct icaltimetype date = { .is_date = 1 };

	civil_date(days, &date.year, &date.month, &date.day);
	return date;
}

static struct scale_walk begin_scale_walk(const struct ical_rule *rule, const char *skip, int64_t from)
{
	const struct ical_scaled_rule *scaled = &rule->scaled;
	struct icalrecurrencetype recurrence;
	icalrecur_iterator *iterator;
	char text[160], month[24] = "", day[24] = "";

	if (scaled->month != 0)
		snprintf(month, sizeof(month), ";BYMONTH=%d%s", scaled->month, scaled->is_leap_month ? "L" : "");
	if (scaled->day != 0)
		snprintf(day, sizeof(day), ";BYMONTHDAY=%d", scaled->day);
	snprintf(text, sizeof(text), "RSCALE=%s;FREQ=%s;SKIP=%s%s%s", scaled->scale->name,
	         rule->frequency == ICAL_YEARLY ? "YEARLY" : "MONTHLY", skip, month, day);
	libical.icalerror_clear_errno();
	recurrence = libical.icalrecurrencetype_from_string(text);
	iterator = libical.icalrecur_iterator_new(recurrence, library_date(ical_floor(rule->start, ICAL_DAY)));
	libical.icalmemory_free_buffer(recurrence.rscale);
	/* An instance can move forward by more than a month, so the jump ends well before FROM. */
	if (iterator != NULL && rule->count == 0 && from - SCALE_JUMP_MARGIN > rule->start)
		(void)libical.icalrecur_iterator_set_start(iterator, library_date(ical_floor(from - SCALE_JUMP_MARGIN,
		                                                                             ICAL_DAY)));
	return (struct scale_walk){ iterator, iterator == NULL ? INT64_MAX : INT64_MIN };
}

static void advance_scale_walk(struct scale_walk *w)
{
	struct icaltimetype date = libical.icalrecur_iterator_next(w->iterator);

	w->day = libical.icaltime_is_null_time(date) || date.year > SCALE_LAST_YEAR
	                 ? INT64_MAX
	                 : civil_days(date.year, date.month, date.day);
}

/* WALKS are one for each direction, or the same twice. */
static bool run_scale_walks(const struct ical_rule *rule, struct scale_walk *walks[2], int64_t from, int64_t to,
                            int64_t *steps, ical_time_fn *fn, void *arg)
{
	int64_t left = rule->count > 0 ? rule->count - 1 : INT64_MAX, latest = rule->start;

	while (left > 0) {
		struct scale_walk *w = walks[walks[1]->day < walks[0]->day];
		int64_t time;

		if (w->day == INT64_MAX || (*steps -= rule->scaled.scale->steps) <= 0)
			return false;
		advance_scale_walk(w);
		if (w->day == INT64_MAX)
			return false;
		time = w->day * ICAL_DAY + ical_modulo(rule->start, ICAL_DAY);
		if (time > to && ical_min(walks[0]->day, walks[1]->day) == w->day)
			break;
		if (time <= latest || walks[0]->day != walks[1]->day)
			continue;
		latest = time;
		left--;
		if (time >= from && !fn(arg, time))
			break;
	}
	return true;
}

bool ical_scaled_rule_expand(const struct ical_rule *rule, int64_t from, int64_t to, int64_t *steps, ical_time_fn *fn,
                             void *arg)
{
	const enum ical_skip skip = rule->scaled.skip;
	struct scale_walk first, second = { 0 };
	bool is_complete;

	if (rule->start < civil_days(SCALE_FIRST_YEAR, 1, 1) * ICAL_DAY ||
	    from > civil_days(SCALE_LAST_YEAR, 1, 1) * ICAL_DAY || (*steps -= 4 * rule->scaled.scale->steps) <= 0 ||
	    !load_libical())
		return false;
	first = begin_scale_walk(rule, skip == ICAL_FORWARD ? "FORWARD" : "BACKWARD", from);
	if (skip == ICAL_OMIT)
		second = begin_scale_walk(rule, "FORWARD", from);
	is_complete = run_scale_walks(rule, (struct scale_walk *[]){ &first, skip == ICAL_OMIT ? &second : &first },
	                              from, to, steps, fn, arg);
	if (first.iterator != NULL)
		libical.icalrecur_iterator_free(first.iterator);
	if (second.iterator != NULL)
		libical.icalrecur_iterator_free(second.iterator);
	return is_complete;
}
