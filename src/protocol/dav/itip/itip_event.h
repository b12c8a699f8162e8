/* itip_event.h - an event or a task as the rules of scheduling compare it. Private to this folder.
 *
 * Hashes stand for what must be equal, so that the order, folding and escaping that a client prefers do not count. */
#ifndef ROOST_PROTOCOL_DAV_ITIP_EVENT_H
#define ROOST_PROTOCOL_DAV_ITIP_EVENT_H

#include "itip.h"

#define ITIP_NO_TIME INT64_MIN
#define ITIP_SECOND 1000000 /* in stamps */
#define ITIP_MAX_ADDRESS 320

#define ITIP_NEEDS_ACTION BYTES_LIT("NEEDS-ACTION")
#define ITIP_DECLINED BYTES_LIT("DECLINED")

/* Properties of the VCALENDAR of a message. The purpose of a REQUEST is absent, or one of the two values. */
#define ITIP_MICROSECONDS "X-ROOST-MICROSECONDS"
#define ITIP_PURPOSE "X-ROOST-PURPOSE"
#define ITIP_FOR_ANSWERS "ANSWERS"
#define ITIP_FORCED "FORCED"

struct itip_attendee {
	uint64_t key;         /* the same for addresses that differ only in case */
	struct bytes address; /* may be empty */
	struct vproperty *line;
};

/* The master or one instance. */
struct itip_part {
	int64_t id;                      /* the recurrence id, or ITIP_MASTER */
	const struct vproperty *id_line; /* RECURRENCE-ID, or an EXDATE with one value; may be NULL */
	struct vcomponent *component;    /* NULL: the instance is excluded, or the event has no such part */
	bool is_derived;                 /* the instance has no override, so COMPONENT is the master */
	bool is_cancelled;
	uint32_t sequence;
	int64_t start, end;
	uint64_t rule;         /* RDATE, and RRULE without its end */
	struct bytes rule_end; /* such as "COUNT=3"; may be empty */
	uint64_t content;      /* what else attendees have to know */
	uint64_t alarms;
	uint64_t title, location;        /* 0: it has none */
	struct itip_attendee *attendees; /* sorted by key */
	size_t attendee_count;
	struct itip_series *series; /* the instances of a master with a start; otherwise NULL */
};

/* Changes of components and of times show only after it has been read again. */
struct itip_event {
	struct vcomponent *calendar; /* NULL: it has no parts */
	struct itip_part *parts;     /* the master, overrides and excluded dates, sorted by id */
	size_t count;
	struct itip_part *master;        /* may be NULL */
	const struct vcomponent *series; /* the master by which ids are read, perhaps another event's; may be NULL */
	struct vproperty *organizer_line;
	struct bytes organizer;
	bool has_two_organizers;
};

/* One part in two versions of an event. */
struct itip_pair {
	struct itip_part old, new;
};

/* Whether C is an event or a task. */
bool itip_is_schedulable(const struct vcomponent *c);
/* The master and the first ORGANIZER of CALENDAR, which may be NULL. NULL: it has none. */
const struct vcomponent *itip_master_component(const struct vcomponent *calendar);
struct vproperty *itip_organizer_line(const struct vcomponent *calendar);

/* CALENDAR may be NULL. False: it is beyond the limits, and *E_R has only the organizer. */
bool itip_read(struct itip_context *x, struct vcomponent *calendar, struct itip_event *e_r);
/* The same for a MESSAGE, which may name instances of COPY without having a master. */
bool itip_read_message(struct itip_context *x, struct vcomponent *message, const struct itip_event *copy,
                       struct itip_event *e_r);
/* Read a component C for E. False: its times cannot be read within the limits. */
bool itip_read_part(struct itip_context *x, const struct itip_event *e, struct vcomponent *c, struct itip_part *p_r);
/* The override or excluded date ID, or the master. NULL: there is none. */
struct itip_part *itip_find(const struct itip_event *e, int64_t id);
/* The instance ID as the master gives it; and as the event has it. Neither checks that the rule has that instance. */
struct itip_part itip_derive(const struct itip_event *e, int64_t id);
struct itip_part itip_part_at(const struct itip_event *e, int64_t id);
/* The same for the instance of P, which is of another version. Clients add and drop exclusions of dates that are no
 * instances, so the rule is checked for those. */
struct itip_part itip_counterpart(const struct itip_event *e, const struct itip_part *p);
/* A pair for each part of either event, sorted by id. Both sides have the id line, if either has one. */
struct itip_pair *itip_pairs(struct itip_context *x, const struct itip_event *old, const struct itip_event *new,
                             size_t *count_r);

/* Whether P takes place. */
bool itip_is_live(const struct itip_part *p);
/* Whether NEW has times that OLD does not. A series that only ends earlier has none. */
bool itip_is_rescheduled(const struct itip_part *old, const struct itip_part *new);
/* Whether either has times that the other does not. */
bool itip_has_other_times(const struct itip_part *old, const struct itip_part *new);
/* Whether the rules of E are known to have no instance ID. Its exceptions do not count. */
bool itip_lacks_instance(const struct itip_event *e, int64_t id);
/* The instances of E's master, which are expanded when they are first needed. */
struct itip_series *itip_series_new(const struct itip_context *x, const struct itip_event *e);
/* Whether P has changed in a way that its attendees have to know. */
bool itip_has_changed(const struct itip_pair *p);
/* Whether NEW has an instance again that OLD excludes. */
bool itip_reinstates(const struct itip_event *old, const struct itip_event *new);

/* NULL: P has no such attendee. The second is the closest to USER among those who are USER. */
const struct itip_attendee *itip_attendee(const struct itip_part *p, uint64_t key);
const struct itip_attendee *itip_attendee_for(const struct itip_part *p, const struct itip_user *user);
uint64_t itip_key(struct bytes address);
enum itip_relation itip_relation(const struct itip_user *user, struct bytes address);
/* Whether the SCHEDULE-AGENT of LINE is the server. */
bool itip_is_served(const struct vproperty *line);
/* PARTSTAT with its default. A may be NULL. */
struct bytes itip_answer(const struct itip_attendee *a);
bool itip_has_answer(const struct itip_attendee *a, struct bytes answer);
/* Whether the property NAME is the user's own setting, which no message carries or replaces. */
bool itip_is_personal(struct bytes name);

/* ---- itip_edit.c. A line that has the value already is not touched ---- */

void itip_set_answer(struct itip_context *x, struct vproperty *line, struct bytes answer);
void itip_copy_parameter(struct itip_context *x, struct vproperty *to, const struct vproperty *from, const char *name);
void itip_set_sequence(struct itip_context *x, struct itip_part *p, uint32_t sequence);
/* Add a copy of LINE with another NAME to C. */
void itip_add_renamed(struct vcomponent *c, const char *name, const struct vproperty *line, struct arena *a);
/* Add the zones of FROM, which may be NULL, that TO lacks. */
void itip_add_zones(struct vcomponent *to, const struct vcomponent *from, struct arena *a);
/* Replace the alarms of TO, and the lines that WITH_LINE selects, with those of FROM. */
void itip_replace_alarms(struct vcomponent *to, const struct vcomponent *from,
                         bool (*with_line)(const struct vproperty *line), struct arena *a);
/* The bytes of C when it is written. */
size_t itip_size(const struct vcomponent *c);
/* Add an override for the instance ID to E's calendar. Its component is NULL if there is no such instance or no room.
 */
struct itip_part itip_add_override(struct itip_context *x, const struct itip_event *e, int64_t id);
/* C may be NULL. */
void itip_mark_cancelled(struct itip_context *x, struct vcomponent *c);
/* Remove the instance ID, or cancel it if E has no master. ID_LINE may be NULL. */
void itip_exclude(struct itip_context *x, const struct itip_event *e, int64_t id, const struct vproperty *id_line);
/* TIME as E's master writes a UNTIL or an EXDATE without a zone: as a date, a floating time, or in UTC. */
struct bytes itip_series_time(struct itip_context *x, const struct itip_event *e, int64_t time);

/* ---- itip_message.c ---- */

struct itip_draft {
	struct arena arena; /* for the tree */
	struct vcomponent *calendar;
	int64_t stamp;
	bool is_local_only;
	struct schedule_news news;
	size_t size; /* an estimate, in which skipped lines count too, to bound the work */
};
/* PURPOSE may be NULL. It gets the zones of both events. */
void itip_draft_begin(struct itip_draft *m, const char *method, const char *purpose, int64_t stamp,
                      const struct itip_event *first, const struct itip_event *second);
/* Add the component of P, without alarms and personal properties. */
struct vcomponent *itip_draft_add(struct itip_draft *m, const struct itip_part *p);
/* Add only what identifies P, without attendees. */
struct vcomponent *itip_draft_add_outline(struct itip_draft *m, const struct itip_event *e, const struct itip_part *p,
                                          uint32_t sequence);
/* Add a copy of LINE to C, without the parameters of scheduling. */
struct vproperty *itip_draft_add_line(struct itip_draft *m, struct vcomponent *c, const struct vproperty *line);
/* Each instance repeats lines of the master, so a message can be far larger than its event. */
bool itip_draft_has_room(const struct itip_draft *m);
/* Free M, and add it to the messages of X, which borrows RECIPIENTS. False: they have become too large. */
bool itip_draft_send(struct itip_context *x, struct itip_draft *m, const struct bytes *recipients, size_t count);
/* Remove what no message may carry from the component C. */
void itip_strip(struct vcomponent *c, struct arena *a);

/* ---- the rules for each role and method ---- */

/* An event of another role is passed as an empty one. NEW is read again if necessary. False: it is refused. */
bool itip_organizer_change(struct itip_context *x, struct itip_change *c, const struct itip_event *old,
                           struct itip_event *new);
bool itip_attendee_change(struct itip_context *x, struct itip_change *c, const struct itip_event *old,
                          struct itip_event *new);
/* Whether NEW, an attendee's edit of OLD, changes what only the organizer may change. */
bool itip_oversteps(struct itip_context *x, const struct itip_event *old, const struct itip_event *new);
/* Reduce such an EDIT to what is allowed, and read it again. False: the result is beyond the limits. */
bool itip_keep_allowed(struct itip_context *x, const struct itip_event *old, struct itip_event *edit);
bool itip_refuse(struct itip_change *c, const char *condition, const char *text);
bool itip_refuse_size(struct itip_change *c);

/* Whether the server invites A to E. */
bool itip_is_invited(const struct itip_context *x, const struct itip_event *e, const struct itip_attendee *a);
/* Send each attendee what has changed for them; with ONLY_FORCED, only on demand. False as for itip_draft_send(). */
bool itip_invite(struct itip_context *x, const struct itip_event *old, const struct itip_event *new, bool only_forced);
/* Send E to its local attendees except REPLIER, within the limits. */
void itip_pass_on_answers(struct itip_context *x, const struct itip_event *e, const struct itip_user *replier);

/* The sender's authority over COPY, which may be empty, has been checked, except that of an attendee. */
const char *itip_receive_request(struct itip_context *x, struct itip_delivery *d, const struct itip_event *message,
                                 const struct itip_event *copy);
const char *itip_receive_cancel(struct itip_context *x, struct itip_delivery *d, const struct itip_event *message,
                                const struct itip_event *copy);
const char *itip_receive_reply(struct itip_context *x, struct itip_delivery *d, const struct itip_event *message,
                               const struct itip_event *copy);
/* Put a copy of WITH into E. Returns whether the instance was excluded, so that the second function must follow. */
bool itip_replace_instance(struct itip_context *x, const struct itip_event *e, const struct itip_part *with);
void itip_rewrite_exclusions(struct itip_context *x, const struct itip_event *e);
/* The entry for the part P of D's message. */
struct itip_entry itip_entry_of(const struct itip_context *x, const struct itip_delivery *d, enum itip_entry_kind kind,
                                const struct itip_part *p);
/* Whether KNOWN, which may be NULL, makes the entry E of D outdated. */
bool itip_outdates(const struct itip_delivery *d, const struct itip_entry *known, const struct itip_entry *e);
/* The same for the organizer's message, judged by the history and COPY; and entering it into the history. */
bool itip_is_outdated(const struct itip_delivery *d, const struct itip_event *copy, const struct itip_entry *e);
void itip_note_received(struct itip_context *x, struct itip_delivery *d, struct itip_entry e);

#endif
