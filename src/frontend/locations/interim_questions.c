/* interim_questions.c - any loop asks, and the home loop sends the question and stores the answer. A question that is
 * dropped or refused is asked again at the reader's next attempt. Commands: docs/internals/formats.md. */
#include <stdio.h>
#include <stdlib.h>

#include "alloc.h"
#include "clock.h"
#include "grants.h"
#include "interim_private.h"
#include "key_ranges.h"
#include "on_demand.h"

#define MAX_QUESTIONS 1000 /* without an answer */

struct question {
	struct interim *interim;
	size_t table; /* one of enum interim_ranges, or T_REGISTRY for the single record FROM */
	struct buffer from, to;
	unsigned max;
};

/* The caller frees it. */
static struct buffer question_key(const struct question *q)
{
	struct buffer key = { 0 };

	buffer_add_u8(&key, (uint8_t)q->table);
	buffer_add_bytes32(&key, buffer_bytes(&q->from));
	buffer_add(&key, buffer_bytes(&q->to));
	return key;
}

static void free_question(void *value)
{
	struct question *q = value;

	buffer_fini(&q->from);
	buffer_fini(&q->to);
	free(q);
}

static void end_question(struct question *q)
{
	struct buffer key = question_key(q);

	(void)pthread_mutex_lock(&q->interim->lock);
	(void)map_take(&q->interim->questions, buffer_bytes(&key));
	(void)pthread_mutex_unlock(&q->interim->lock);
	buffer_fini(&key);
	free_question(q);
}

static void take_mailbox(void *arg, struct bytes name, struct bytes location, bool is_active, struct bytes acl)
{
	const struct question *q = arg;

	interim_put_mailbox(q->interim, name, location, is_active, acl);
}

/* TEXT has the next group, and then the groups before it, separated by TABs. Returns the next group. */
static struct bytes store_groups(struct kv_txn *t, struct bytes text)
{
	const struct bytes next = bytes_cut(&text, '\t');

	while (text.n > 0)
		(void)grants_note_group(t, T_META, bytes_cut(&text, '\t'));
	return next;
}

/* TEXT has the page's last key unless the page is the last one, a line feed, and the records. */
static void store_registry_page(struct kv_txn *t, const struct question *q, struct bytes text)
{
	const struct bytes last = bytes_cut(&text, '\n');
	struct buffer next = { 0 };

	interim_put_registry(t, text);
	buffer_add(&next, last);
	buffer_add_u8(&next, '\0');
	key_ranges_add(t, KNOWN_REGISTRY, buffer_bytes(&q->from), buffer_bytes(last.n > 0 ? &next : &q->to));
	buffer_fini(&next);
}

static void store_answer(struct kv_txn *t, const struct question *q, struct bytes text)
{
	if (q->table == T_REGISTRY)
		interim_put_registry(t, text);
	else if (q->table == KNOWN_REGISTRY)
		store_registry_page(t, q, text);
	else
		key_ranges_add(t, q->table, buffer_bytes(&q->from),
		               q->table == KNOWN_GROUPS ? store_groups(t, text) : text);
}

static void take_answer(void *arg, enum mupdate_outcome outcome, struct bytes text)
{
	struct question *q = arg;
	struct interim *i = q->interim;

	i->unanswered--;
	i->progress_ms = clock_mono_ms();
	if (outcome == MUPDATE_OUTCOME_OK && interim_writing(i) != NULL)
		store_answer(i->txn, q, text);
	end_question(q);
}

/* TO ends the keys of one prefix, which is as long. XREGLIST begins after its second argument. */
static bool send_registry_page(struct question *q)
{
	const struct bytes from = buffer_bytes(&q->from);
	const struct bytes args[] = { bytes_sub(from, 0, q->to.n), bytes_sub(from, 0, from.n - 1) };

	return mupdate_client_send(q->interim->client, "XREGLIST", args, 2, NULL, take_answer, q);
}

static bool send_question(struct question *q)
{
	struct mupdate_client *c = q->interim->client;
	char max[16];
	const struct bytes args[] = { buffer_bytes(&q->from), buffer_bytes(&q->to),
		                      bytes_make(max, (size_t)snprintf(max, sizeof(max), "%u", q->max)) };

	switch (q->table) {
	case KNOWN_NAMES:
		return mupdate_client_send(c, "XRANGE", args, 3, take_mailbox, take_answer, q);
	case KNOWN_GRANTS:
		return mupdate_client_send(c, "XGRANTS", args, 3, take_mailbox, take_answer, q);
	case KNOWN_GROUPS:
		return mupdate_client_send(c, "XGROUPS", args, 1, NULL, take_answer, q);
	case KNOWN_REGISTRY:
		return send_registry_page(q);
	default:
		return mupdate_client_send(c, "XREGGET", args, 1, NULL, take_answer, q);
	}
}

static void begin_question(void *arg)
{
	struct question *q = arg;
	struct interim *i = q->interim;

	if (!i->is_subscribed || !send_question(q))
		end_question(q);
	else if (i->unanswered++ == 0)
		i->progress_ms = clock_mono_ms();
}

static void queue_question(struct interim *i, size_t table, struct bytes from, struct bytes to, unsigned max)
{
	struct question *q = must_alloc(sizeof(*q));
	struct buffer key;
	bool is_new;

	*q = (struct question){ .interim = i, .table = table, .max = max };
	buffer_add(&q->from, bytes_sub(from, 0, KV_KEY_MAX));
	buffer_add(&q->to, bytes_sub(to, 0, KV_KEY_MAX + 1));
	key = question_key(q);
	(void)pthread_mutex_lock(&i->lock);
	is_new = i->questions.n < MAX_QUESTIONS && map_get(&i->questions, buffer_bytes(&key)) == NULL;
	if (is_new)
		(void)map_put(&i->questions, buffer_bytes(&key), q);
	(void)pthread_mutex_unlock(&i->lock);
	buffer_fini(&key);
	if (is_new)
		loop_post(i->home, begin_question, q);
	else
		free_question(q);
	on_demand_count_miss();
}

void interim_ask(struct interim *i, enum interim_ranges ranges, struct bytes from, struct bytes to, unsigned max)
{
	queue_question(i, ranges, from, to, max);
}

void interim_ask_record(struct interim *i, struct bytes key)
{
	queue_question(i, T_REGISTRY, key, BYTES_NONE, 1);
}

bool interim_require(struct interim *i, struct kv_txn *t, enum interim_ranges ranges, struct bytes from,
                     struct bytes to)
{
	struct bytes gap;

	if (!key_ranges_find_gap(t, ranges, from, to, &gap))
		return true;
	interim_ask(i, ranges, gap, to, INTERIM_MANY);
	return false;
}

void interim_free_questions(struct interim *i)
{
	map_fini_with(&i->questions, free_question);
}
