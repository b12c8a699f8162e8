/* expunged_mail.c - messages that were expunged and are kept for a while: the master lets go of them when their time
 * is over, and gives them back to an operator who asks (undelete.h). */
#include "expunged_mail.h"

#include <stdio.h>
#include <stdlib.h>

#include "alloc.h"
#include "clock.h"
#include "deleted_mailboxes.h"
#include "disk_space.h"
#include "log.h"
#include "time_trust.h"
#include "undelete.h"
#include "writer.h"

#define LOOK_MS 500
/* At once: so few are let go of on a nearly full disk, too (store_room.c), and it is there that it matters. */
#define RECLAIM_MOST 200
#define RECLAIM_REST_MS 100 /* between two, while there are more */

/* One of each at a time. */
struct expunged_mail {
	uint64_t look_ms, reclaim_ms; /* not before */
	const char *dir;              /* of the partition */
	struct deleted_mailboxes *mailboxes;

	struct member_request reclaim, undelete;
	struct intent reclaim_intent, undelete_intent;
	struct arena reclaim_arena, undelete_arena;
	bool is_reclaiming, is_undeleting;
	bool was_early; /* the last were let go of since the disk is full */
	struct undelete_request asked;
};

static void reclaimed(void *arg)
{
	struct expunged_mail *x = arg;

	x->is_reclaiming = false;
	if (x->reclaim.answer.result == STORE_OK && x->reclaim.answer.message_count > 0)
		log_event(LOG_DEBUG, "driver.expunged.reclaimed", LOG_U64("messages", x->reclaim.answer.message_count));
	/* There may be more: not at once, others wait, too. */
	if (x->reclaim.answer.result == STORE_OK && x->reclaim.answer.message_count == RECLAIM_MOST)
		x->reclaim_ms = clock_mono_ms() + RECLAIM_REST_MS;
	arena_fini(&x->reclaim_arena);
}

static void reclaim(struct member_partition *p, struct expunged_mail *x)
{
	struct writer *w = p->writer;

	/* On a full disk before their time, the oldest first, as many as it takes. */
	const size_t early = disk_space_early_drop(p).messages;
	const bool is_early = early > 0;
	int64_t before = is_early ? clock_wall_s() + 1
	                          : time_trust_cutoff((int64_t)config_number(w->o->config, "expunge_delay"));

	if (x->is_reclaiming || clock_mono_ms() < x->reclaim_ms)
		return;
	x->reclaim_ms = clock_mono_ms() + LOOK_MS;
	if (!store_has_reclaimable(p->store, before))
		return;
	x->is_reclaiming = true;
	if (is_early && !x->was_early)
		log_event(LOG_WARNING, "driver.expunged.early", LOG_STR("dir", x->dir));
	x->was_early = is_early;
	if (is_early)
		disk_space_note_drop(p);
	x->reclaim_intent = (struct intent){
		.op = INTENT_RECLAIM, .reclaim = { before, is_early && early < RECLAIM_MOST ? early : RECLAIM_MOST }
	};
	x->reclaim = (struct member_request){
		.intent = &x->reclaim_intent, .arena = &x->reclaim_arena, .done = reclaimed, .arg = x
	};
	writer_submit(w, &x->reclaim);
}

static void answer_operator(struct expunged_mail *x, const char *text)
{
	struct fault why;

	if (!undelete_answer(x->dir, x->asked.name, text, &why))
		log_event(LOG_ERROR, "driver.expunged.unanswered", LOG_FAULT(&why));
	undelete_fini(&x->asked);
}

static void undeleted(void *arg)
{
	struct expunged_mail *x = arg;
	const struct intent_answer *a = &x->undelete.answer;
	char text[160];

	x->is_undeleting = false;
	if (a->result == STORE_OK && a->message_count > 0) {
		log_event(LOG_INFO, "driver.expunged.undeleted", LOG_BYTES("mailbox", x->asked.intent.name),
		          LOG_U64("messages", a->message_count), LOG_U64("lsn", a->lsn));
		(void)snprintf(text, sizeof(text), "ok restored %zu message%s with the UIDs %u:%u%s\n",
		               a->message_count, a->message_count == 1 ? "" : "s", a->new_uids[0].first,
		               a->new_uids[0].last,
		               a->message_count == UNDELETE_MOST ? "; there may be more: run the command again" : "");
	} else if (a->result == STORE_OK) {
		(void)snprintf(text, sizeof(text), "ok no matching expunged message is available\n");
	} else {
		(void)snprintf(text, sizeof(text), "no %s\n", store_result_name(a->result));
	}
	answer_operator(x, text);
	arena_fini(&x->undelete_arena);
}

static void undelete(struct member_partition *p, struct expunged_mail *x)
{
	struct writer *w = p->writer;

	if (x->is_undeleting || !undelete_take(x->dir, &x->asked))
		return;
	if (!writer_may_serve(w)) {
		answer_operator(x, "no this member is not the master; run the command on the master\n");
		return;
	}
	x->is_undeleting = true;
	x->undelete_intent = (struct intent){ .op = INTENT_UNDELETE, .undelete = x->asked.intent };
	x->undelete = (struct member_request){
		.intent = &x->undelete_intent, .arena = &x->undelete_arena, .done = undeleted, .arg = x
	};
	writer_submit(w, &x->undelete);
}

void expunged_mail_open(struct member_partition *p)
{
	p->expunged = must_calloc(1, sizeof(*p->expunged));
	p->expunged->dir = p->dir;
	p->expunged->mailboxes = deleted_mailboxes_new(p);
}

void expunged_mail_tick(struct member_partition *p)
{
	struct writer *w = p->writer;
	struct expunged_mail *x = p->expunged;

	if (w->is_stopping)
		return;
	if (writer_may_serve(w)) {
		reclaim(p, x);
		deleted_mailboxes_tick(x->mailboxes);
	}
	if (clock_mono_ms() < x->look_ms)
		return;
	x->look_ms = clock_mono_ms() + LOOK_MS;
	undelete(p, x);
}

void expunged_mail_free(struct member_partition *p)
{
	struct expunged_mail *x = p->expunged;

	undelete_fini(&x->asked);
	arena_fini(&x->reclaim_arena);
	arena_fini(&x->undelete_arena);
	deleted_mailboxes_free(&x->mailboxes);
	free(x);
	p->expunged = NULL;
}
