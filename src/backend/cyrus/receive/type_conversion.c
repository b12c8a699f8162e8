/* type_conversion.c - walks the mailboxes in the order of their ids, in batches that are planned on a pool thread. Each
 * term starts from the beginning, since the previous master may have been of an earlier version. The walk never ends,
 * since mailboxes can move here from such a server; they get new ids. Anything unfinished is postponed and retried. */
#include "type_conversion.h"

#include <stdlib.h>

#include "alloc.h"
#include "imported_type.h"
#include "log.h"
#include "view_others.h"

#define CONVERSION_MAX_EXAMINED 2000 /* in one batch */
#define CONVERSION_MAX_CHANGED 100
#define CONVERSION_PAUSE_MS 10
#define CONVERSION_IDLE_MS 1000
#define CONVERSION_REFUSED_MS 10000

struct converted_mailbox {
	struct type_conversion *conversion;
	mailbox_id_t id;
	struct bytes name, old_acl;
	struct type_repair repair;
	struct intent intent;
	struct member_request request;
	struct member_directory_request announcement;
	struct arena arena;
};

struct type_conversion {
	struct backend *backend;
	size_t partition;
	struct timer *timer;     /* NULL: it has stopped */
	uint64_t epoch;          /* in which AT and POSTPONED hold */
	mailbox_id_t at;         /* the last one that the walk has examined */
	struct buffer postponed; /* ids, as u64le */
	struct buffer retried;   /* those that are examined again before the walk continues */

	/* The current batch. */
	struct converted_mailbox *batch; /* owned */
	size_t count, open;
	bool is_at_end, was_refused;
};

static void examine_mailbox(struct type_conversion *c, struct store_view *v, mailbox_id_t id, bool is_retried)
{
	struct converted_mailbox k = { .conversion = c, .id = id };
	struct mailbox m;
	struct fault why;
	bool may_be_unannounced;

	if (store_view_mailbox_by_id(v, id, &m, &why) != STORE_OK || names_is_stale(m.name, NULL))
		return;
	if (names_is_moving(m.name) && !names_is_standby(m.name)) {
		buffer_add_u64le(&c->postponed, id);
		return;
	}
	k.repair = imported_type_repair(v, &m, &k.arena);
	may_be_unannounced = is_retried && (!mailbox_is_mail(m.acl) || k.repair.has_own_mail);
	if (!may_be_unannounced && k.repair.attributes.count == 0 && bytes_equal(k.repair.acl, m.acl)) {
		arena_fini(&k.arena);
		return;
	}
	k.name = arena_copy(&k.arena, m.name);
	k.old_acl = arena_copy(&k.arena, m.acl);
	c->batch = must_realloc(c->batch, c->count + 1, sizeof(k));
	c->batch[c->count++] = k;
}

/* The next mailbox to examine; 0: there is none. */
static mailbox_id_t next_to_examine(struct type_conversion *c, struct store_view *v, bool *is_retried_r)
{
	mailbox_id_t id = 0;

	*is_retried_r = c->retried.n > 0;
	if (*is_retried_r) {
		struct cursor last = cursor_of(bytes_from(buffer_bytes(&c->retried), c->retried.n - sizeof(id)));

		(void)cursor_u64le(&last, &id);
		c->retried.n -= sizeof(id);
	} else if ((id = store_view_next_mailbox(v, c->at)) != 0) {
		c->at = id;
	}
	return id;
}

/* On a pool thread. */
static void plan_conversions(void *arg)
{
	struct type_conversion *c = arg;
	struct fault why;
	struct store_view *v = store_view_open(c->backend->stores->stores[c->partition], &why);

	c->is_at_end = v == NULL;
	if (v != NULL && c->epoch != store_view_epoch(v)) {
		c->epoch = store_view_epoch(v);
		c->at = 0;
	}
	for (size_t n = 0; !c->is_at_end && n < CONVERSION_MAX_EXAMINED && c->count < CONVERSION_MAX_CHANGED; n++) {
		bool is_retried;
		const mailbox_id_t id = next_to_examine(c, v, &is_retried);

		c->is_at_end = id == 0;
		if (id != 0)
			examine_mailbox(c, v, id, is_retried);
	}
	store_view_close(&v);
}

static void clear_conversions(struct type_conversion *c)
{
	while (c->count > 0)
		arena_fini(&c->batch[--c->count].arena);
}

static void end_conversions(struct type_conversion *c)
{
	const uint64_t ms = c->was_refused ? CONVERSION_REFUSED_MS
	                    : c->is_at_end ? CONVERSION_IDLE_MS
	                                   : CONVERSION_PAUSE_MS;

	clear_conversions(c);
	if (c->is_at_end) {
		buffer_add(&c->retried, buffer_bytes(&c->postponed));
		buffer_fini(&c->postponed);
	}
	c->was_refused = false;
	if (c->timer != NULL)
		timer_start(c->timer, ms, 0);
}

static void end_conversion(struct converted_mailbox *k, bool is_complete)
{
	struct type_conversion *c = k->conversion;

	if (!is_complete)
		buffer_add_u64le(&c->postponed, k->id);
	if (--c->open == 0)
		end_conversions(c);
}

static void conversion_announced(void *arg)
{
	struct converted_mailbox *k = arg;

	end_conversion(k, k->announcement.outcome == MUPDATE_OUTCOME_OK);
}

static void continue_conversion(struct converted_mailbox *k);

static void conversion_committed(void *arg)
{
	struct converted_mailbox *k = arg;
	const enum store_result result = k->request.answer.result;

	if (result == STORE_OK && k->intent.op == INTENT_SET_ACL && k->repair.has_own_mail)
		log_event(LOG_WARNING, "csync.type.left", LOG_BYTES("mbox", k->name));
	else if (result == STORE_OK && k->intent.op == INTENT_SET_ACL)
		log_event(LOG_INFO, "csync.type.converted", LOG_BYTES("mbox", k->name),
		          LOG_STR("type", mailbox_type_name(mailbox_type_of(k->repair.acl))));
	if (result == STORE_OK) {
		continue_conversion(k);
		return;
	}
	if (result != STORE_NOT_MASTER && result != STORE_NO_MAILBOX && result != STORE_CONFLICT &&
	    !k->conversion->was_refused) {
		k->conversion->was_refused = true;
		log_event(LOG_WARNING, "csync.type.delayed", LOG_BYTES("mbox", k->name),
		          LOG_STR("why", store_result_name(result)));
	}
	end_conversion(k, false);
}

/* The type comes first, since it closes the mailbox to other users. */
static void continue_conversion(struct converted_mailbox *k)
{
	struct type_conversion *c = k->conversion;

	if (!bytes_equal(k->old_acl, k->repair.acl)) {
		k->intent = (struct intent){ .op = INTENT_SET_ACL, .set_acl = { k->name, k->old_acl, k->repair.acl } };
		k->old_acl = k->repair.acl;
	} else if (k->repair.attributes.count > 0) {
		k->intent = (struct intent){ .op = INTENT_ATTRIBUTE,
			                     .attribute = { .name = k->name, .changes = k->repair.attributes } };
		k->repair.attributes.count = 0;
	} else {
		k->announcement = (struct member_directory_request){
			.verb = MEMBER_ANNOUNCE, .name = k->name, .done = conversion_announced, .arg = k
		};
		backend_call_directory(c->backend, &k->announcement);
		return;
	}
	k->request = (struct member_request){
		.intent = &k->intent, .arena = &k->arena, .done = conversion_committed, .arg = k
	};
	backend_submit_to(c->backend, c->partition, &k->request);
}

static void conversions_planned(void *arg)
{
	struct type_conversion *c = arg;

	c->open = c->timer == NULL ? 0 : c->count;
	if (c->open == 0)
		end_conversions(c);
	for (size_t i = 0; i < c->count; i++)
		continue_conversion(&c->batch[i]);
}

static void begin_conversions(void *arg)
{
	struct type_conversion *c = arg;

	if (backend_may_serve(c->backend))
		loop_work(loop_current(), plan_conversions, conversions_planned, c);
	else
		timer_start(c->timer, CONVERSION_IDLE_MS / 4, 0);
}

static void start_conversion(void *arg)
{
	struct type_conversion *c = arg;

	c->timer = timer_new(loop_current(), begin_conversions, c);
	timer_start(c->timer, CONVERSION_PAUSE_MS, 0);
}

struct type_conversion *type_conversion_new(struct backend *b, size_t partition)
{
	struct type_conversion *c = must_calloc(1, sizeof(*c));

	c->backend = b;
	c->partition = partition;
	loop_post(b->shards[0].loop, start_conversion, c);
	return c;
}

static void stop_conversion(void *arg)
{
	timer_free(&((struct type_conversion *)arg)->timer);
}

void type_conversion_stop(struct type_conversion *c)
{
	loop_post(c->backend->shards[0].loop, stop_conversion, c);
}

void type_conversion_free(struct type_conversion **c)
{
	if (*c == NULL)
		return;
	clear_conversions(*c);
	buffer_fini(&(*c)->postponed);
	buffer_fini(&(*c)->retried);
	free((*c)->batch);
	free(*c);
	*c = NULL;
}
