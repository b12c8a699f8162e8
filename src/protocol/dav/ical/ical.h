/* ical.h - calendar objects: checks, instances and busy times. All work on recurrence rules and time zones is bounded.
 * Safe on any thread. The first use of a zone that an object does not define reads the system's database. Times
 * are seconds since 1970, and a range excludes its end. */
#ifndef ROOST_PROTOCOL_DAV_ICAL_H
#define ROOST_PROTOCOL_DAV_ICAL_H

#include "library.h"
#include "resource_facts.h"
#include "vobject_file.h"
#include "xml_tree.h"

#define ICAL_PRODUCT "-//Roost//Roost//EN"
#define ICAL_TYPE "text/calendar; charset=utf-8"

struct ical_range {
	int64_t start, end; /* INT64_MIN and INT64_MAX: no bound */
};

/* Read and write "20260102T030405Z". */
bool ical_read_utc(struct bytes text, int64_t *time_r);
struct bytes ical_utc(int64_t time, struct arena *a);

/* What the work of one request shares: its time zones, and a budget of steps for all rules. It lives in A, and is for
 * one thread. FLOATING_ZONE is a VCALENDAR with the zone of floating times and dates, or empty for UTC. */
struct ical_context *ical_context_new(struct bytes floating_zone, struct arena *a);
/* Whether the budget is used up. Each call still gets a few steps, so a loop over many times must ask. */
bool ical_is_exhausted(const struct ical_context *x);

/* Check that CALENDAR is a calendar object resource (RFC 4791 section 4.1) within the limits. With IS_MESSAGE it is an
 * iTIP message instead, which has a METHOD. *FACTS_R borrows from CALENDAR, and is as good as possible even on failure.
 */
bool ical_examine(struct ical_context *x, const struct vcomponent *calendar, bool is_message,
                  struct resource_facts *facts_r, struct dav_refusal *refusal_r);
/* The time of a DATE or DATE-TIME property of a component in CALENDAR. False: P is NULL or malformed, or its zone is
 * beyond the budget. */
bool ical_time_of(struct ical_context *x, const struct vcomponent *calendar, const struct vproperty *p,
                  int64_t *time_r);
/* The same for a RECURRENCE-ID or an EXDATE: the start of the instance of MASTER that P names, even in another form.
 * MASTER may be NULL, or belong to another calendar. */
bool ical_instance_id(struct ical_context *x, const struct vcomponent *calendar, const struct vproperty *p,
                      const struct vcomponent *master, int64_t *id_r);

struct ical_instance {
	const struct vcomponent *component; /* the master, or the override */
	int64_t start, end;
	int64_t recurrence_id; /* the start that the rule gives it */
};
/* Return false to stop. */
typedef bool ical_instance_fn(void *arg, const struct ical_instance *instance);
/* Call FN for the instances that overlap RANGE (RFC 4791 section 9.9), in no particular order. False: a limit was
 * reached, so there may be more. */
bool ical_each_instance(struct ical_context *x, const struct vcomponent *calendar, struct ical_range range,
                        ical_instance_fn *fn, void *arg);
/* A new override for the instance of MASTER at RECURRENCE_ID, in A. NULL: MASTER has no such instance. */
struct vcomponent *ical_override(struct ical_context *x, const struct vcomponent *calendar,
                                 const struct vcomponent *master, int64_t recurrence_id, struct arena *a);

/* ---- busy times (RFC 4791 section 7.10) ---- */

#define ICAL_BUSY_SURE_RANGE (INT64_C(3) * 366 * 86400)

struct ical_periods {
	struct ical_period {
		int64_t start, end;
		const char *type; /* an FBTYPE; borrowed */
	} * at;
	size_t count, cap;
};
/* Add the busy times of CALENDAR within RANGE, in A. An instance in which one of the COUNT calendar user addresses OWN
 * has declined is free, and one that they have not accepted is tentative. A rule that cannot be expanded adds only the
 * instances that were found, and instances beyond the limit are joined into one period. False: RANGE is longer than
 * ICAL_BUSY_SURE_RANGE and a limit was reached, or other objects have used up the budget or the room in PERIODS. */
bool ical_add_busy(struct ical_context *x, const struct vcomponent *calendar, struct ical_range range,
                   const struct bytes *own, size_t count, struct ical_periods *periods, struct arena *a);
/* Working hours (RFC 7953). They have priorities, so all of them are collected before they become busy times. */
struct ical_hours {
	struct ical_hours_edge *at;
	size_t count, cap;
};
/* Add each VAVAILABILITY of CALENDAR, which may be NULL, within RANGE. One that is beyond the limits is ignored. */
void ical_add_hours(struct ical_context *x, const struct vcomponent *calendar, struct ical_range range,
                    struct ical_hours *hours, struct arena *a);
/* Add the times outside HOURS to PERIODS. */
void ical_add_unavailable(struct ical_hours *hours, struct ical_periods *periods, struct arena *a);
/* A new VCALENDAR with a VFREEBUSY for PERIODS, which are sorted and merged. The caller may add properties. */
struct vcomponent *ical_free_busy(struct ical_periods *periods, struct ical_range range, int64_t now, struct arena *a);

/* ---- queries (RFC 4791 sections 9.6 and 9.7) ---- */

/* Compile C:filter, into A. NULL: it is refused. */
struct ical_filter *ical_filter_read(const struct xml_node *filter, struct arena *a, struct dav_refusal *refusal_r);
enum ical_verdict { ICAL_NO, ICAL_YES, ICAL_MUST_READ };
/* Decide from the facts alone, if that is possible. */
enum ical_verdict ical_filter_judge(const struct ical_filter *f, const struct resource_facts *facts);
/* The range that every match overlaps. */
struct ical_range ical_filter_range(const struct ical_filter *f);
/* An object whose rules are beyond the limits matches a time range. */
bool ical_filter_matches(struct ical_context *x, const struct ical_filter *f, const struct vcomponent *calendar);

/* Compile C:calendar-data with comp, prop, expand and the limits. *SHAPE_R is NULL if it asks for the stored bytes. */
struct ical_shape;
bool ical_shape_read(const struct xml_node *calendar_data, struct arena *a, struct ical_shape **shape_r,
                     struct dav_refusal *refusal_r);
/* False: it has too many instances, or would be longer than MAX bytes. */
bool ical_shape_write(struct ical_context *x, const struct ical_shape *shape, const struct vcomponent *calendar,
                      size_t max, struct buffer *to);

/* Reduce all components to their times, with the summary "Busy", for those who may not see private events. */
void ical_mask(struct vcomponent *calendar, struct arena *a);

/* ---- files ---- */

/* Call FN with one resource for each UID in the text of a file, with the zones that it uses and without METHOD. A
 * component without a UID gets one that depends on its content. FN returns false to stop. False with WHY: FILE is
 * not iCalendar, and FN has not been called. */
bool ical_split(struct bytes file, vfile_item_fn *fn, void *arg, struct fault *why);
/* The reverse: append one VCALENDAR to TO, with NAME and COLOR unless they are empty, and with each zone once. */
struct ical_joiner *ical_join_begin(struct buffer *to, struct bytes name, struct bytes color, struct arena *a);
void ical_join_add(struct ical_joiner *j, const struct vcomponent *calendar);
void ical_join_end(struct ical_joiner *j);

#endif
