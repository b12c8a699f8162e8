/* ical_series.h - the times of one calendar object, read once: its master, its overrides and its rules. */
#ifndef ROOST_PROTOCOL_DAV_ICAL_SERIES_H
#define ROOST_PROTOCOL_DAV_ICAL_SERIES_H

#include "ical.h"
#include "ical_rule.h"
#include "ical_zone.h"

/* A step is about the work of testing one day against a rule. */
#define ICAL_REQUEST_STEPS 40000000
#define ICAL_OBJECT_STEPS 4000000
#define ICAL_TIME_STEPS 8 /* for reading or converting a time */

#define ICAL_MAX_ZONES 100 /* of one object */
#define ICAL_MAX_RULES 8
#define ICAL_MAX_COMPONENTS 5000

struct ical_context {
	const struct ical_zone *floating;
	int64_t steps;
};

struct ical_moment {
	int64_t local;
	const struct ical_zone *zone;
	enum ical_form form;
	bool floats; /* it has no zone, or an unknown one */
};

/* A component that is not a VTIMEZONE. */
struct ical_part {
	const struct vcomponent *component;
	enum resource_kind kind;
	/* The property that gives START: DTSTART, or else the DUE of a task. */
	enum { ICAL_UNDATED, ICAL_FROM_START, ICAL_FROM_DUE } anchor;
	enum { ICAL_NO_END, ICAL_BY_END, ICAL_BY_DURATION } ending;
	struct ical_moment start;
	struct ical_length length; /* never negative */
	bool is_override;
	bool is_superseded;  /* by another override of its instance */
	bool changes_future; /* RANGE=THISANDFUTURE */
	int64_t recurrence_id;
	/* The master's instances from OWNS_FROM to before OWNS_UNTIL, by their ids, have this component. */
	int64_t owns_from, owns_until;
};

/* An RDATE, an EXDATE, or a RECURRENCE-ID. */
struct ical_date {
	int64_t utc, local; /* in the zone of the master */
	int64_t end;        /* of a PERIOD, or INT64_MIN */
};

struct ical_dates {
	struct ical_date *at; /* sorted */
	size_t count, cap;
};

struct ical_series {
	struct ical_context *x;
	const struct vcomponent *calendar;
	struct arena arena;
	const struct ical_zone *floating;
	struct ical_known_zone *zones;
	size_t zone_count;
	int64_t steps, granted_steps;
	bool is_incomplete;    /* a limit was reached */
	const char *malformed; /* the name of a property, or NULL */

	struct ical_part *parts; /* in the order of the text */
	size_t part_count;
	struct ical_part *master;             /* may be NULL */
	const struct vproperty *master_start; /* NULL: there is no master with a start */
	bool recurs;
	struct ical_dates added, excluded, overridden; /* ADDED includes the master's start */
	struct ical_rule *rules[ICAL_MAX_RULES];       /* first the RRULEs, then the EXRULEs */
	size_t rule_count, adding_rule_count;
};

struct ical_occurrence {
	struct ical_instance instance;
	const struct ical_part *part;
	bool is_period; /* its end comes from an RDATE */
};
typedef bool ical_occurrence_fn(void *arg, const struct ical_occurrence *o);

/* ---- ical_moment.c ---- */

/* Prepare S for reading times. Closing it frees its memory, and returns false if a limit was reached. */
void ical_series_open(struct ical_series *s, struct ical_context *x, const struct vcomponent *calendar);
bool ical_series_close(struct ical_series *s);
/* False: there are no steps left, and S is incomplete. */
bool ical_spend(struct ical_series *s, int64_t steps);
/* Read TEXT, which is a value of P; or the one value of P, which may be NULL. */
bool ical_read_moment(struct ical_series *s, const struct vproperty *p, struct bytes text, struct ical_moment *m_r);
bool ical_moment_of(struct ical_series *s, const struct vproperty *p, struct ical_moment *m_r);
bool ical_utc_of(struct ical_series *s, const struct vproperty *p, int64_t *time_r);
/* Read a PERIOD, or a time alone, for which *END_R is INT64_MIN. */
bool ical_read_period(struct ical_series *s, const struct vproperty *p, struct bytes text, struct ical_moment *start_r,
                      int64_t *end_r);
/* The time in UTC that is LENGTH after M. */
int64_t ical_moment_plus(const struct ical_moment *m, struct ical_length length);

static inline int64_t ical_moment_utc(const struct ical_moment *m)
{
	return ical_zone_to_utc(m->zone, m->local);
}

/* ---- ical_series.c ---- */

/* 0 for a VTIMEZONE, and for a component that is not known. */
enum resource_kind ical_kind_named(struct bytes name);

static inline const char *ical_anchor_name(const struct ical_part *part)
{
	return part->anchor == ICAL_FROM_DUE ? "DUE" : "DTSTART";
}

/* Read all parts; or only MASTER and the overrides that change its future. */
void ical_series_load(struct ical_series *s);
void ical_series_load_master(struct ical_series *s, const struct vcomponent *master);
/* The index of the first date that is not before UTC. */
size_t ical_dates_from(const struct ical_dates *dates, int64_t utc);

/* ---- ical_instances.c ---- */

/* Call FN for the instances of PART that overlap RANGE. False: FN has returned false, or a limit was reached. */
bool ical_part_each(struct ical_series *s, const struct ical_part *part, struct ical_range range,
                    ical_occurrence_fn *fn, void *arg);
/* The instance at the part's own start; and the one that the master would have at the date D if PART owned it. */
struct ical_occurrence ical_own_occurrence(struct ical_series *s, const struct ical_part *part);
struct ical_occurrence ical_occurrence_at(const struct ical_series *s, const struct ical_part *part,
                                          const struct ical_date *d);
/* The seconds of which a time-range must contain one to match O. */
struct ical_range ical_reach(const struct ical_occurrence *o);
/* A copy of the component of O with the times of O and without rules, in A. Times with a zone keep it, or become UTC.
 */
struct vcomponent *ical_occurrence_component(struct ical_series *s, const struct ical_occurrence *o, bool in_utc,
                                             struct arena *a);

static inline bool ical_overlap(struct ical_range a, struct ical_range b)
{
	return a.start < b.end && b.start < a.end;
}

/* ---- ical_busy.c ---- */

/* Read one value of a FREEBUSY property. */
bool ical_read_busy_period(struct ical_series *s, const struct vproperty *p, struct bytes text,
                           struct ical_range *period_r);

/* ---- ical_filter.c ---- */

/* Read the attributes start and end. False: one is malformed, both are missing, or they are not in order. */
bool ical_read_range(const struct xml_node *n, struct ical_range *range_r);

#endif
