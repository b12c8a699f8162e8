/* ops_seen.c - SEEN entries that go before others: what readers begin with. */
#include "ops_seen.h"

#include "acl.h"
#include "imap_flags.h"
#include "index.h"
#include "index_seen.h"
#include "names.h"
#include "ops_mailbox.h"

bool seen_is_own(struct store_turn *turn, mailbox_id_t mailbox, struct bytes reader)
{
	return reader.n > 0 && store_format_level(turn->store) >= STORE_LEVEL_SEEN &&
	       !index_is_seen_common(turn->txn, mailbox);
}

struct gathering {
	struct seen_reader *reader;
	struct uid_list seen;
};

static bool gather_seen(void *arg, const struct message *m)
{
	struct gathering *g = arg;
	struct message msg = *m;

	seen_look(g->reader, &msg);
	if ((msg.flags & IMAP_FLAG_SEEN) != 0)
		uid_list_add(&g->seen, msg.uid);
	return true;
}

/* USER (empty: who has no records yet) begins with what R has seen. */
static enum store_result write_beginning(struct store_turn *turn, mailbox_id_t mailbox, struct bytes user,
                                         struct seen_reader *r, struct arena *a)
{
	struct gathering g = { r, { .a = a } };
	struct entry e = { .type = ENTRY_SEEN, .mailbox = mailbox, .flags.reader = user, .flags.is_seen = true };
	enum store_result result;

	if (!index_each(turn->txn, mailbox, NULL, 0, true, gather_seen, &g))
		return STORE_FAILED;
	e.flags.seen = (struct entry_seen){ g.seen.at, g.seen.count };
	/* Nobody could know how much this is. */
	result = turn_reserve(turn, 4096 + 8 * (uint64_t)g.seen.count);
	return result == STORE_OK ? turn_entry(turn, &e) : result;
}

/* Whether NAME is a user's and ACL lets others read it. */
static bool is_shared_with_others(struct bytes name, struct bytes acl)
{
	const struct names names = { .virt = true, .sep = '.' };
	struct buffer owner = { 0 };
	struct bytes identifier;
	acl_rights_t rights;
	bool is = false;

	if (names_owner(&names, name, &owner)) {
		while (!is && acl_next(&acl, &identifier, &rights))
			is = (rights & ACL_READ) != 0 && identifier.p[0] != '-' &&
			     !bytes_equal(identifier, buffer_bytes(&owner));
	}
	buffer_fini(&owner);
	return is;
}

enum store_result seen_keep_common(struct store_turn *turn, mailbox_id_t mailbox, struct arena *a)
{
	struct seen_reader common = { .txn = turn->txn, .mailbox = mailbox, .by = SEEN_COMMON };
	struct mailbox m;
	enum store_result result;

	if (store_format_level(turn->store) < STORE_LEVEL_SEEN)
		return STORE_OK;
	result = result_of_kv(index_mailbox(turn->txn, mailbox, &m));
	if (result != STORE_OK || !is_shared_with_others(m.name, m.acl) || index_has_beginning(turn->txn, mailbox) ||
	    index_is_seen_common(turn->txn, mailbox))
		return result;
	return write_beginning(turn, mailbox, BYTES_NONE, &common, a);
}

enum store_result seen_keep_from(struct store_turn *turn, const struct mailbox *m, struct bytes acl)
{
	struct entry e = { .type = ENTRY_SEEN, .mailbox = m->id, .flags.is_seen = true };

	if (store_format_level(turn->store) < STORE_LEVEL_SEEN || is_shared_with_others(m->name, m->acl) ||
	    !is_shared_with_others(m->name, acl) || index_has_beginning(turn->txn, m->id))
		return STORE_OK;
	return turn_entry(turn, &e);
}

enum store_result seen_begin(struct store_turn *turn, mailbox_id_t mailbox, struct bytes user, struct arena *a)
{
	struct seen_reader r;
	enum store_result result = result_of_kv(seen_open(turn->txn, mailbox, user, &r));

	if (result == STORE_OK && r.by != SEEN_OWN)
		result = write_beginning(turn, mailbox, user, &r, a);
	seen_close(&r);
	return result;
}

enum store_result seen_come(struct store_turn *turn, mailbox_id_t mailbox, struct bytes reader, modseq_t modseq,
                            const struct uid_list *uids, struct arena *a)
{
	struct entry e = { .type = ENTRY_SEEN,
		           .mailbox = mailbox,
		           .modseq = modseq,
		           .flags.reader = reader,
		           .flags.is_seen = true,
		           .flags.seen = { uids->at, uids->count } };
	enum store_result result = uids->count == 0 ? STORE_OK : seen_begin(turn, mailbox, reader, a);

	return uids->count == 0 || result != STORE_OK ? result : turn_entry(turn, &e);
}
