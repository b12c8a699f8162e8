/* fetch_news.c - an unsolicited response is collected, and sent only when it is complete. */
#include "fetch_news.h"

#include <stdlib.h>

#include "alloc.h"
#include "clock.h"
#include "fetch_answer.h"

#define NEWS_ARCHIVE_PAUSE_MS 60000

struct fetch_news {
	struct fetch_wanted wanted;
	struct fetch_answer answer;
};

static struct fetch_news *begin_news(struct session *s, struct store_view *v, const struct mailbox *m, uint32_t number,
                                     const struct message *msg, const struct fetch_item *items, size_t count)
{
	const uint64_t limit = config_number(s->backend->cfg, "imap_max_unsolicited_fetch");
	struct fetch_news *n = must_alloc(sizeof(*n));

	*n = (struct fetch_news){ .answer = { .s = s,
		                              .wanted = &n->wanted,
		                              .reader = session_body_reader(s),
		                              .v = v,
		                              .msg = *msg,
		                              .size_max = limit == 0 ? UINT64_MAX : limit } };
	if (clock_mono_ms() < s->archive_retry_ms)
		n->answer.access = BODY_LOCAL_ONLY;
	fetch_answer_want(&n->wanted, items, count);
	/* These responses cannot wait for the client. One that is far behind gets no more than UID and flags. */
	if (limit != 0 && session_pending(s) > CONN_OUTPUT_HIGH + limit)
		n->wanted.count = 0;
	fetch_answer_begin(&n->answer, m, number);
	return n;
}

bool fetch_news_send(struct session *s, struct fetch_news **waiting, struct store_view *v, const struct mailbox *m,
                     uint32_t number, const struct message *msg, const struct fetch_item *items, size_t count)
{
	struct fetch_answer *o = *waiting != NULL ? &(*waiting)->answer : NULL;
	enum body_result result;

	if (o == NULL || o->msg.uid != msg->uid || o->msg.body != msg->body) {
		fetch_news_free(waiting);
		*waiting = begin_news(s, v, m, number, msg, items, count);
		o = &(*waiting)->answer;
	} else if (body_read_is_pending(&o->reader)) {
		return false;
	} else {
		/* During the wait the client may have received another number or other flags. */
		o->v = v;
		o->msg = *msg;
		fetch_answer_restate(o, m, number);
	}
	result = fetch_answer_continue(o);
	if (result == BODY_UNAVAILABLE) {
		if (o->access != BODY_LOCAL_ONLY)
			s->archive_retry_ms = clock_mono_ms() + NEWS_ARCHIVE_PAUSE_MS;
		fetch_answer_drop(o);
		o->omits_bodies = true;
		fetch_answer_begin(o, m, number);
		result = fetch_answer_continue(o);
	}
	if (result == BODY_PENDING)
		return false;
	if (result != BODY_OK)
		fetch_answer_drop(o);
	fetch_answer_flush(o);
	fetch_news_free(waiting);
	return true;
}

bool fetch_news_is_pending(const struct fetch_news *waiting)
{
	return waiting != NULL && body_read_is_pending(&waiting->answer.reader);
}

void fetch_news_free(struct fetch_news **waiting)
{
	if (*waiting != NULL)
		fetch_answer_fini(&(*waiting)->answer);
	free(*waiting);
	*waiting = NULL;
}
