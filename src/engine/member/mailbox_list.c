/* mailbox_list.c - this server's mailboxes as the directory has them.
 *
 * A mailbox is reserved and then activated, and one that is gone is deleted. mailbox_report.c finds the differences.
 * Names that a session is working on are left alone: the session tells the directory itself. So are those that have
 * just moved from or to another server: the directory knows better (moving_trees.h).
 *
 * A mailbox that the directory has at another server is contested: a user who was moved while the directory has an old
 * copy, or a server that was given up and has come back. It is never taken over, but asked for again after a pause, as
 * the other server may have nothing of that name; it is logged when it stays.
 *
 * If the directory cannot store a change, the lists are compared again after a pause. */
#include "mailbox_list.h"

#include <pthread.h>
#include <stdlib.h>

#include "alloc.h"
#include "clock.h"
#include "import.h"
#include "location.h"
#include "log.h"
#include "mailbox_list_private.h"
#include "names.h"
#include "released_texts.h"
#include "store_view.h"
#include "ticker.h"

#define FIRST_PAUSE_MS 500
#define LAST_PAUSE_MS 60000

struct contest {
	bool is_logged;
};

/* One mailbox on its way into the directory, or out of it. */
struct announcement {
	struct local_member *member;
	char *name, *acl, *at; /* AT: where the directory has it */
	const char *location;
	bool is_active;   /* at AT */
	bool is_unstored; /* the reservation has failed for a reason other than the name */
};

static void clear_contested(struct mailbox_list *l)
{
	map_fini_with(&l->contested, free);
	l->pause_ms = FIRST_PAUSE_MS;
}

static void end_announcement(struct announcement *a)
{
	struct local_member *m = a->member;

	free(a->name);
	free(a->acl);
	free(a->at);
	free(a);
	m->mailboxes->open--;
	mailbox_report_continue(m);
}

void mailbox_list_retry_soon(struct local_member *m)
{
	m->mailboxes->pause_ms = FIRST_PAUSE_MS;
	m->mailboxes->again_ms = clock_mono_ms() + FIRST_PAUSE_MS;
	ticker_soon(m->writers[0]);
}

static void compare_after_pause(struct mailbox_list *l)
{
	const uint64_t now_ms = clock_mono_ms();

	if (l->compare_ms == 0)
		l->compare_ms = now_ms + backoff_failed(&l->compare_backoff, now_ms);
}

void mailbox_list_note_answer(struct mailbox_list *l, struct bytes text)
{
	if (!released_text_is(text, RELEASED_DIRECTORY_CANNOT_WRITE))
		return;
	l->has_unstored = true;
	compare_after_pause(l);
}

static void note_refusal(const struct announcement *a, struct bytes text)
{
	log_event(LOG_WARNING, "driver.mailbox.untold", LOG_STR("mbox", a->name), LOG_BYTES("why", text));
	mailbox_list_note_answer(a->member->mailboxes, text);
}

static void contest(struct announcement *a)
{
	struct local_member *m = a->member;
	struct mailbox_list *l = m->mailboxes;
	struct contest *c = map_get(&l->contested, bytes_of(a->name));

	if (c == NULL) {
		c = must_calloc(1, sizeof(*c));
		(void)map_put(&l->contested, bytes_of(a->name), c);
		mailbox_list_retry_soon(m);
	} else if (!c->is_logged && l->pause_ms > FIRST_PAUSE_MS * 4) {
		c->is_logged = true;
		l->conflicts++;
		log_event(LOG_ERROR, "driver.mailbox.conflict", LOG_STR("mbox", a->name), LOG_STR("here", a->location),
		          LOG_STR("directory", a->at),
		          LOG_STR("why",
		                  "the directory has it at another server: clients see that one, not this copy"));
	}
}

static void activated(void *arg, enum mupdate_outcome outcome, struct bytes text)
{
	struct announcement *a = arg;
	struct local_member *m = a->member;

	if (outcome == MUPDATE_OUTCOME_OK)
		free(map_take(&m->mailboxes->contested, bytes_of(a->name)));
	else if (outcome != MUPDATE_OUTCOME_LOST)
		note_refusal(a, text);
	end_announcement(a);
}

/* The mailbox may have been changed or deleted since the reservation was sent, and that may be reported already. */
static bool activate(struct announcement *a)
{
	struct local_member *m = a->member;
	struct bytes args[] = { bytes_of(a->name), bytes_of(a->location), bytes_of(a->acl) };
	enum store_result result;
	struct mailbox mailbox;
	struct store_view *v;
	bool is_sent = false;

	if (m->is_closed)
		return false;
	v = store_set_view(&m->o.partitions->set, NULL);
	result = v != NULL ? store_view_mailbox(v, args[0], &mailbox, NULL) : STORE_FAILED;
	if (result == STORE_OK)
		args[2] = mailbox.acl;
	if (result != STORE_NO_MAILBOX)
		is_sent = mupdate_client_send(m->directory, "ACTIVATE", args, 3, NULL, activated, a);
	else if (!mailbox_list_is_busy(m, args[0]))
		mailbox_list_retract(m, args[0]);
	store_view_close(&v);
	return is_sent;
}

static void found(void *arg, struct bytes name, struct bytes location, bool is_active, struct bytes acl)
{
	struct announcement *a = arg;

	(void)name;
	(void)acl;
	a->is_active = is_active;
	free(a->at);
	a->at = bytes_to_str(location);
}

/* Whether an adoption was cut short: the other server has let go of the name for this one. */
static bool is_untold_adoption(const struct announcement *a)
{
	const struct attribute of = { .user = BYTES_LIT(IMPORT_USER), .name = BYTES_LIT(IMPORT_ADOPTED) };
	struct mailbox mailbox;
	struct bytes value;
	struct store_view *v = a->is_active ? NULL : store_set_view(&a->member->o.partitions->set, NULL);
	bool is = v != NULL && store_view_mailbox(v, bytes_of(a->name), &mailbox, NULL) == STORE_OK &&
	          store_view_attribute(v, mailbox.id, &of, &value, NULL) == STORE_OK &&
	          bytes_equal_str(value, IMPORT_UNTOLD);

	store_view_close(&v);
	return is;
}

static void looked_up(void *arg, enum mupdate_outcome outcome, struct bytes text)
{
	struct announcement *a = arg;
	struct local_member *m = a->member;

	(void)text;
	if (outcome == MUPDATE_OUTCOME_OK && !m->is_closed) {
		/* Ours on another partition, or given back meanwhile. */
		if (a->at != NULL && location_same_server(location_of(bytes_of(a->at)).server, bytes_of(m->server)) &&
		    activate(a))
			return;
		if (is_untold_adoption(a) && activate(a))
			return;
		if (a->at == NULL)
			a->at = must_strdup("");
		/* A moving mailbox is not contested, because its record is about to follow it. */
		if (a->is_unstored) {
			free(map_take(&m->mailboxes->contested, bytes_of(a->name)));
			compare_after_pause(m->mailboxes);
		} else if (!moving_trees_have(&m->mailboxes->moving, bytes_of(a->name))) {
			contest(a);
		}
	}
	end_announcement(a);
}

/* A reservation that is refused means that the name is elsewhere: then it is not activated, for that would take it
 * over. */
static void reserved(void *arg, enum mupdate_outcome outcome, struct bytes text)
{
	struct announcement *a = arg;
	struct local_member *m = a->member;
	const struct bytes name = bytes_of(a->name);

	mailbox_list_note_answer(m->mailboxes, text);
	a->is_unstored = outcome == MUPDATE_OUTCOME_NO && !mupdate_refuses_name(text);
	if (outcome == MUPDATE_OUTCOME_OK && activate(a))
		return;
	if (outcome == MUPDATE_OUTCOME_NO && !m->is_closed &&
	    mupdate_client_send(m->directory, "FIND", &name, 1, found, looked_up, a))
		return;
	end_announcement(a);
}

void mailbox_list_add(struct local_member *m, const struct mailbox *mailbox)
{
	struct announcement *a = must_calloc(1, sizeof(*a));
	const char *location = m->writers[partition_of(mailbox->id)]->partition->location;
	const struct bytes args[] = { mailbox->name, bytes_of(location) };

	*a = (struct announcement){ .member = m,
		                    .name = bytes_to_str(mailbox->name),
		                    .acl = bytes_to_str(mailbox->acl),
		                    .location = location };
	m->mailboxes->open++;
	if (!mupdate_client_send(m->directory, "RESERVE", args, 2, NULL, reserved, a))
		end_announcement(a);
}

static void retracted(void *arg, enum mupdate_outcome outcome, struct bytes text)
{
	struct announcement *a = arg;

	if (outcome == MUPDATE_OUTCOME_NO)
		note_refusal(a, text);
	end_announcement(a);
}

void mailbox_list_retract(struct local_member *m, struct bytes name)
{
	struct announcement *a = must_alloc(sizeof(*a));

	*a = (struct announcement){ .member = m, .name = bytes_to_str(name) };
	m->mailboxes->open++;
	if (!mupdate_client_send(m->directory, "DELETE", &name, 1, NULL, retracted, a))
		end_announcement(a);
}

static void tell_as_it_is(struct writer *w, const void *name)
{
	struct mailbox mailbox;
	struct store_view *v = store_set_view(&w->o->partitions->set, NULL);
	enum store_result result = v == NULL ? STORE_FAILED : store_view_mailbox(v, bytes_of(name), &mailbox, NULL);

	if (result == STORE_OK)
		mailbox_list_add(w->member, &mailbox);
	else if (result == STORE_NO_MAILBOX)
		mailbox_list_retract(w->member, bytes_of(name));
	store_view_close(&v);
}

void mailbox_list_changed(struct writer *w, struct bytes name)
{
	char *text = bytes_to_str(name);

	writer_report(w, tell_as_it_is, text, name.n + 1);
	free(text);
}

void member_name_begin(struct local_member *m, struct bytes name)
{
	struct mailbox_list *l = m->mailboxes;

	(void)pthread_mutex_lock(&l->lock);
	(void)map_put(&l->busy_names, name, (void *)((uintptr_t)map_get(&l->busy_names, name) + 1));
	(void)pthread_mutex_unlock(&l->lock);
}

void member_name_end(struct local_member *m, struct bytes name)
{
	struct mailbox_list *l = m->mailboxes;
	uintptr_t count;

	(void)pthread_mutex_lock(&l->lock);
	count = (uintptr_t)map_take(&l->busy_names, name);
	if (count > 1)
		(void)map_put(&l->busy_names, name, (void *)(count - 1));
	(void)pthread_mutex_unlock(&l->lock);
}

bool member_name_is_in_use(struct local_member *m, struct bytes name)
{
	struct mailbox_list *l = m->mailboxes;
	bool busy;

	(void)pthread_mutex_lock(&l->lock);
	busy = map_get(&l->busy_names, name) != NULL;
	(void)pthread_mutex_unlock(&l->lock);
	return busy;
}

static bool is_held_or_in_use(struct local_member *m, struct bytes name)
{
	const struct member_events *events = m->o.events;

	if (events->is_held != NULL && events->is_held(m->o.arg, name))
		return true;
	return member_name_is_in_use(m, name);
}

bool mailbox_list_is_busy(struct local_member *m, struct bytes name)
{
	return moving_trees_have(&m->mailboxes->moving, name) || is_held_or_in_use(m, name);
}

bool mailbox_list_is_withheld(struct local_member *m, struct bytes name)
{
	return moving_trees_withhold(&m->mailboxes->moving, name) || is_held_or_in_use(m, name);
}

bool mailbox_list_announce(struct local_member *m, struct bytes name)
{
	struct mailbox mailbox;
	struct store_view *v;

	if (m->is_closed || !m->is_serving || !m->mailboxes->is_named || names_is_deleted(name, NULL, NULL) ||
	    names_is_moving(name))
		return true;
	if (mailbox_list_is_busy(m, name) || (v = store_set_view(&m->o.partitions->set, NULL)) == NULL)
		return false;
	if (store_view_mailbox(v, name, &mailbox, NULL) == STORE_OK)
		mailbox_list_add(m, &mailbox);
	store_view_close(&v);
	return true;
}

/* Ask for the contested ones again, those that are still here. */
static void retry_contested(struct local_member *m)
{
	struct mailbox_list *l = m->mailboxes;
	struct map_iter it = { 0 };
	struct store_view *v;
	struct bytes name;
	void *value;

	if (l->contested.n == 0 || l->open > 0 || !l->report.is_compared || !m->is_serving ||
	    clock_mono_ms() < l->again_ms)
		return;
	l->pause_ms = l->pause_ms * 2 > LAST_PAUSE_MS ? LAST_PAUSE_MS : l->pause_ms * 2;
	l->again_ms = clock_mono_ms() + l->pause_ms;
	v = store_set_view(&m->o.partitions->set, NULL);
	if (v == NULL)
		return;
	while (map_next(&l->contested, &it, &name, &value)) {
		struct mailbox mailbox;

		if (store_view_mailbox(v, name, &mailbox, NULL) == STORE_OK && !mailbox_list_is_busy(m, name))
			mailbox_list_add(m, &mailbox);
		else
			free(map_take(&l->contested, name));
	}
	store_view_close(&v);
}

static void retry_unstored(struct local_member *m)
{
	struct mailbox_list *l = m->mailboxes;

	if (l->open > 0 || l->report.stage != REPORT_IDLE)
		return;
	if (l->compare_ms == 0) {
		backoff_reset(&l->compare_backoff);
	} else if (clock_mono_ms() >= l->compare_ms) {
		l->compare_ms = 0;
		mailbox_list_compare(m);
	}
}

void mailbox_list_tick(struct local_member *m)
{
	retry_unstored(m);
	retry_contested(m);
	if (m->mailboxes->compare_ms != 0)
		ticker_due(m->writers[0], m->mailboxes->compare_ms);
	if (m->mailboxes->contested.n > 0 && m->is_serving)
		ticker_due(m->writers[0], m->mailboxes->again_ms);
}

size_t mailbox_list_contested(const struct local_member *m)
{
	return m->mailboxes->contested.n;
}

bool mailbox_list_is_named(const struct local_member *m)
{
	return m->mailboxes->is_named;
}

uint64_t mailbox_list_conflicts(const struct local_member *m)
{
	return m->mailboxes->conflicts;
}

void mailbox_list_open(struct local_member *m)
{
	m->mailboxes = must_calloc(1, sizeof(*m->mailboxes));
	m->mailboxes->pause_ms = FIRST_PAUSE_MS;
	backoff_init(&m->mailboxes->compare_backoff, FIRST_PAUSE_MS, LAST_PAUSE_MS);
	(void)pthread_mutex_init(&m->mailboxes->lock, NULL);
}

void mailbox_list_free(struct local_member *m)
{
	struct mailbox_list *l = m->mailboxes;

	mailbox_report_fini(&l->report);
	clear_contested(l);
	moving_trees_fini(&l->moving);
	map_fini(&l->busy_names);
	(void)pthread_mutex_destroy(&l->lock);
	free(l);
	m->mailboxes = NULL;
}
