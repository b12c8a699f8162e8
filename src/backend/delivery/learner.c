/* learner.c - arrivals become jobs of the outbox, each with a copy of its message.
 *
 * BUGS: a message is not learned if it is expunged, or the master is lost, before its job is journaled, or if it is
 * archived and the archive is unavailable. */
#include "learner.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "body.h"
#include "clock.h"
#include "filter_private.h"
#include "log.h"
#include "mail_metadata.h"
#include "outbox_private.h"
#include "special_use.h"

#define ARRIVALS_BYTES_MAX (4u << 20)
#define LEARNER_ARCHIVE_PAUSE_MS 30000

struct noted_arrival {
	struct list in_outbox; /* first, for outbox_free() */
	size_t size;
	char *user;            /* behind UIDS */
	mailbox_id_t from, to; /* FROM 0: they were appended */
	bool is_move;
	size_t count;
	struct uid_range uids[]; /* in TO */
};

static void examine_next_arrival(struct job_turn *t);

static const struct job_kind arrival_kind = { .lane = LANE_UPKEEP, .run_turn = examine_next_arrival };

void learner_note_arrival(const struct backend *b, struct bytes user, mailbox_id_t from, bool is_move,
                          const struct intent_answer *a)
{
	const size_t size = sizeof(struct noted_arrival) + a->new_uid_count * sizeof(*a->new_uids);
	struct outbox *o = b->outbox;

	if (a->new_uid_count == 0 || (config_string(b->cfg, "sieve_learn_spam") == NULL &&
	                              config_string(b->cfg, "sieve_learn_ham") == NULL && !outbox_has_filters()))
		return;
	(void)pthread_mutex_lock(&o->lock);
	if (o->arrival_bytes < ARRIVALS_BYTES_MAX) {
		struct noted_arrival *n = must_calloc(1, size + user.n + 1);

		n->size = size;
		n->user = (char *)n + size;
		(void)snprintf(n->user, user.n + 1, "%.*s", BYTES_FMT(user));
		n->is_move = is_move;
		n->from = from;
		n->to = a->mailbox;
		n->count = a->new_uid_count;
		memcpy(n->uids, a->new_uids, size - sizeof(*n));
		list_push(&o->arrivals, &n->in_outbox);
		o->arrival_bytes += size;
	} else {
		log_event(LOG_WARNING, "outbox.learner.skipped", LOG_BYTES("user", user),
		          LOG_STR("why", "too many wait"));
	}
	(void)pthread_mutex_unlock(&o->lock);
	job_queue_add(b->job_queue, &arrival_kind, 0, 0, TURN_NORMAL);
}

/* False: it teaches nothing. */
static bool lesson_of_arrival(const struct backend *b, const struct noted_arrival *n, enum outbox_kind *kind_r)
{
	const struct names names = mail_names(&b->mail, bytes_of(n->user), false);
	struct special_uses uses = { 0 };
	unsigned from = 0, to = 0;
	struct mailbox m;
	struct store_view *v = backend_view(b, NULL);

	if (v == NULL)
		return false;
	mail_special_uses(&names, v, &uses);
	if (n->from != 0 && store_view_mailbox_by_id(v, n->from, &m, NULL) == STORE_OK)
		from = special_use_of(&uses, &names, m.name);
	if (store_view_mailbox_by_id(v, n->to, &m, NULL) == STORE_OK)
		to = special_use_of(&uses, &names, m.name);
	special_uses_fini(&uses);
	store_view_close(&v);
	*kind_r = (to & SPECIAL_USE_JUNK) != 0 ? OUTBOX_LEARN_SPAM : OUTBOX_LEARN_HAM;
	if (*kind_r == OUTBOX_LEARN_SPAM)
		return (from & SPECIAL_USE_JUNK) == 0;
	return (from & SPECIAL_USE_JUNK) != 0 && (to & SPECIAL_USE_TRASH) == 0;
}

/* The filters also learn from a copy, with which some clients begin a move. The program for ham does not. */
static bool is_lesson_for_program(const struct backend *b, const struct noted_arrival *n, enum outbox_kind kind)
{
	return kind == OUTBOX_LEARN_SPAM ? config_string(b->cfg, "sieve_learn_spam") != NULL
	                                 : n->is_move && config_string(b->cfg, "sieve_learn_ham") != NULL;
}

static enum body_result read_lesson(struct outbox *o, const struct body_handle *h, struct buffer *to, struct fault *why)
{
	enum body_result result = body_read_local(h, BODY_ALL, to, why);

	if (result != BODY_ARCHIVED)
		return result;
	if (clock_mono_ms() < o->archive_retry_ms)
		return BODY_UNAVAILABLE;
	result = body_read_blocking(h, BODY_ALL, to, why);
	if (result == BODY_UNAVAILABLE)
		o->archive_retry_ms = clock_mono_ms() + LEARNER_ARCHIVE_PAUSE_MS;
	return result;
}

/* OK also if the message is gone. */
static enum store_result queue_lesson(struct outbox *o, const struct noted_arrival *n, uint32_t uid,
                                      const struct buffer *jobs, size_t job_count)
{
	const mailbox_id_t mailbox = n->to;
	struct arena a = { 0 };
	struct attribute_change *changes = arena_array(&a, job_count, sizeof(*changes));
	struct append_target t = { .mailbox = BYTES_LIT(OUTBOX_NAME),
		                   .quota = QUOTA_CHECK_NONE,
		                   .attributes = { changes, job_count, 0 } };
	struct intent in = { .op = INTENT_APPEND, .append = { .targets = &t, .target_count = 1 } };
	enum store_result result = STORE_OK;
	enum body_result read = BODY_GONE;
	struct buffer body = { 0 };
	struct body_handle h;
	struct bytes structure;
	struct message m;
	struct fault why;
	struct store_view *v = backend_view(o->backend, &why);

	for (size_t i = 0; i < job_count; i++)
		changes[i] = (struct attribute_change){ .name = filter_random_id(&a),
			                                .value = buffer_bytes(&jobs[i]),
			                                .is_set = true };
	if (v != NULL && store_view_message(v, mailbox, uid, &m, &why) == STORE_OK &&
	    (read = body_result_of(store_view_summary(v, &m, &structure, &why))) == BODY_OK) {
		t.internaldate = m.internaldate;
		in.append.structure = arena_copy(&a, structure);
		read = body_of(v, &m, &h, &why);
	}
	store_view_close(&v);
	if (read == BODY_OK)
		read = read_lesson(o, &h, &body, &why);
	if (read == BODY_UNAVAILABLE)
		log_event(LOG_WARNING, "outbox.learner.skipped", LOG_STR("user", n->user), LOG_FAULT(&why));
	in.append.body = buffer_bytes(&body);
	if (body.n > 0)
		result = outbox_commit(o, partition_of(mailbox), &in, &a).result;
	else if (read == BODY_DAMAGED || read == BODY_FAILED)
		result = read == BODY_DAMAGED ? STORE_DAMAGED : STORE_FAILED;
	buffer_fini(&body);
	arena_fini(&a);
	return result;
}

static void queue_lessons(struct outbox *o, const struct noted_arrival *n)
{
	struct outbox_job job = { .user = bytes_of(n->user) };
	enum store_result result = STORE_OK;
	struct buffer jobs[2] = { { 0 } };
	size_t count = 0;

	if (!lesson_of_arrival(o->backend, n, &job.kind))
		return;
	if (is_lesson_for_program(o->backend, n, job.kind))
		outbox_job_write(&jobs[count++], &job);
	job.mailbox = BYTES_LIT(OUTBOX_FILTERS);
	if (outbox_has_filters())
		outbox_job_write(&jobs[count++], &job);
	for (const struct uid_range *r = n->uids; count > 0 && r < n->uids + n->count; r++) {
		for (uint32_t uid = r->first; uid <= r->last && result == STORE_OK; uid++)
			result = queue_lesson(o, n, uid, jobs, count);
	}
	if (result != STORE_OK)
		log_event(LOG_WARNING, "outbox.learner.skipped", LOG_STR("user", n->user),
		          LOG_STR("why", store_result_name(result)));
	while (count > 0)
		buffer_fini(&jobs[--count]);
}

/* All arrivals are one source, so that their lessons keep their order. */
static void examine_next_arrival(struct job_turn *t)
{
	struct outbox *o = t->backend->outbox;
	struct noted_arrival *n = NULL;

	(void)pthread_mutex_lock(&o->lock);
	if (!list_is_empty(&o->arrivals)) {
		n = LIST_OBJECT(list_shift(&o->arrivals), struct noted_arrival, in_outbox);
		o->arrival_bytes -= n->size;
	}
	if (!list_is_empty(&o->arrivals))
		t->due_ms[TURN_NORMAL] = TURN_NOW;
	(void)pthread_mutex_unlock(&o->lock);
	if (n != NULL)
		queue_lessons(o, n);
	free(n);
}
