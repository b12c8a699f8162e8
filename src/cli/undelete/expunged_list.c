/* expunged_list.c - asks a master with XKEPT EXPUNGED and XKEPT DESCRIBE. */
#include "expunged_list.h"

#include <inttypes.h>

#include "arena_grow.h"
#include "undelete.h"

struct expunged_query {
	struct expunged_list *list;
	struct expunged_message last;
};

/* "* XKEPT uid size expunged received" */
static void read_expunged(void *arg, const struct imap_value *word)
{
	struct expunged_query *q = arg;
	struct expunged_list *l = q->list;
	uint64_t expunged, received;
	struct bytes field[4];
	bool is_negative;

	if (!imap_admin_fields(word, "XKEPT", field, 4) || !bytes_to_u64(field[0], UINT32_MAX, &q->last.uid) ||
	    !bytes_to_u64(field[1], UINT32_MAX, &q->last.size) || !bytes_to_u64(field[2], INT64_MAX, &expunged))
		return;
	is_negative = bytes_starts(field[3], BYTES_LIT("-"));
	if (!bytes_to_u64(bytes_from(field[3], is_negative), INT64_MAX, &received) || (int64_t)expunged < l->since)
		return;
	q->last.expunged = (int64_t)expunged;
	q->last.received = is_negative ? -(int64_t)received : (int64_t)received;
	l->at = arena_grow(&l->masters->arena, l->at, l->count, &l->cap, sizeof(*l->at));
	l->at[l->count++] = q->last;
}

bool expunged_list_add(struct expunged_list *l, struct bytes mailbox, struct bytes server, struct fault *why)
{
	struct expunged_query q = { l, { .mailbox = mailbox, .server = server } };
	uint64_t before;

	do {
		const struct bytes words[] = { BYTES_LIT("EXPUNGED"), mailbox,
			                       bytes_of(arena_printf(&l->masters->arena, "%" PRIu64, q.last.uid + 1)) };

		before = q.last.uid;
		if (!masters_run(l->masters, server, "XKEPT", words, 3, read_expunged, &q, why))
			return why->code == IMAP_ERROR_NONEXISTENT;
	} while (q.last.uid > before);
	return true;
}

/* Messages of one mailbox. */
struct headline_query {
	struct arena *arena;
	struct expunged_message *messages[UNDELETE_MAX_DESCRIBED];
	size_t count;
};

/* "* XKEPT uid sent from subject" */
static void read_headline(void *arg, const struct imap_value *word)
{
	struct headline_query *q = arg;
	struct mime_headline h;
	uint64_t uid, sent;
	struct bytes field[4];

	if (!imap_admin_fields(word, "XKEPT", field, 4) || !bytes_to_u64(field[0], UINT32_MAX, &uid) ||
	    !bytes_to_u64(field[1], INT64_MAX, &sent))
		return;
	h.from = arena_copy(q->arena, field[2]);
	h.subject = arena_copy(q->arena, field[3]);
	h.sent = (int64_t)sent;
	for (size_t i = 0; i < q->count; i++) {
		if (q->messages[i]->uid == uid) {
			q->messages[i]->headline = h;
			q->messages[i]->has_headline = true;
		}
	}
}

bool expunged_list_describe(struct expunged_list *l, size_t position, struct fault *why)
{
	const struct expunged_message *first = &l->at[position];
	struct headline_query q = { .arena = &l->masters->arena };
	struct buffer uids = { 0 };
	bool ok;

	if (first->was_asked)
		return true;
	for (size_t i = position; i < l->count && i - position < UNDELETE_MAX_DESCRIBED; i++) {
		if (l->at[i].was_asked || !bytes_equal(l->at[i].mailbox, first->mailbox))
			continue;
		l->at[i].was_asked = true;
		q.messages[q.count++] = &l->at[i];
		buffer_addf(&uids, "%s%" PRIu64, uids.n > 0 ? "," : "", l->at[i].uid);
	}
	ok = masters_run(l->masters, first->server, "XKEPT",
	                 (const struct bytes[]){ BYTES_LIT("DESCRIBE"), first->mailbox, buffer_bytes(&uids) }, 3,
	                 read_headline, &q, why);
	if (!ok && imap_client_is_too_old(why)) {
		/* A server closes the connection after several unknown commands in a row. */
		for (size_t i = position; i < l->count; i++)
			l->at[i].was_asked = l->at[i].was_asked || bytes_equal(l->at[i].server, first->server);
	}
	buffer_fini(&uids);
	return ok || imap_client_is_too_old(why) || why->code == IMAP_ERROR_NONEXISTENT;
}
