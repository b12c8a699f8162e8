/* store_damage.c - collects what is left of a damaged message, and finds its mailboxes. */
#include "store_damage.h"

#include "compression.h"
#include "entry_placeholder.h"
#include "index.h"
#include "store_core.h"
#include "store_message.h"

#define LISTED_UIDS 10
#define NAMED_MAILBOXES 3
#define MAX_SUSPECTS 100000

/* ---- copying ---- */

/* Read the head of the journal's entry BODY into *E_R, which then points into HEAD. False: it is damaged. */
static bool read_intact_head(struct store *s, lsn_t body, struct buffer *head, struct arena *a, struct entry *e_r)
{
	return journal_read(&s->journal, body, JOURNAL_HEAD, 0, SIZE_MAX, head, NULL) &&
	       entry_read(buffer_bytes(head), BYTES_NONE, false, a, e_r, NULL) && e_r->type == ENTRY_APPEND;
}

void store_read_damaged(struct store *s, lsn_t body, struct buffer *to)
{
	struct buffer head = { 0 }, stored = { 0 };
	struct arena a = { 0 };
	struct journal_pin pin;
	struct entry e;

	journal_pin(&s->journal, &pin);
	(void)journal_read(&s->journal, body, JOURNAL_BODY, 0, SIZE_MAX, &stored, NULL);
	if (!read_intact_head(s, body, &head, &a, &e))
		e = (struct entry){ 0 };
	journal_unpin(&s->journal, &pin);
	e.body = buffer_bytes(&stored);
	buffer_add(to, entry_is_placeholder(&e) ? entry_placeholder_bytes(&e) : e.body);
	buffer_fini(&head);
	buffer_fini(&stored);
	arena_fini(&a);
}

/* The structure in the summary of the mailbox that the catalog has noted for BODY; empty if there is none. */
static struct bytes find_summarized_structure(struct store *s, struct kv_txn *t, lsn_t body, struct arena *a)
{
	struct catalog_home home = { 0 };
	struct bytes structure = BYTES_NONE;
	struct message_lookup lookup;
	struct index_scan scan;
	struct summary summary;
	struct message m;
	bool is_failed;
	struct kv_txn *catalog = packs_snapshot(s->packs, &is_failed, NULL);

	if (catalog != NULL)
		(void)catalog_home(catalog, body, &home);
	kv_end(&catalog);
	if (home.owner == 0)
		return structure;
	message_lookup_init(&lookup, s, t);
	index_scan_messages(t, home.owner, 1, &scan);
	while (structure.n == 0 && index_next_message(&scan, &m)) {
		if (m.body == body && lookup_stored_summary(&lookup, home.owner, &m, true, &summary) == PACK_OK)
			structure = arena_copy(a, summary.structure);
	}
	index_scan_close(&scan);
	message_lookup_fini(&lookup);
	return structure;
}

/* Give E, which has the hash of B, the message in STORED if that is intact. */
static bool use_intact_body(struct entry *e, const struct index_body *b, struct bytes stored, struct arena *a)
{
	struct buffer message = { 0 }, sums = { 0 };

	if (!index_body_is(b, stored))
		return false;
	if (stored.n == b->size)
		buffer_add(&message, stored);
	else
		(void)decompress_frames(stored, b->size, &message);
	e->body = arena_copy(a, buffer_bytes(&message));
	entry_sums(e->body, &sums);
	e->append.sums = arena_adopt(a, &sums);
	buffer_fini(&message);
	return true;
}

static enum store_result copy_indexed_body(struct store *s, struct kv_txn *t, lsn_t body, const struct index_body *b,
                                           struct buffer *raw)
{
	struct entry e = { .type = ENTRY_APPEND, .lsn = body, .append.body_hash = b->hash }, original;
	struct buffer head = { 0 }, found = { 0 };
	enum store_result result = STORE_FAILED;
	struct arena a = { 0 };

	if (read_intact_head(s, body, &head, &a, &original)) {
		e.epoch = original.epoch;
		e.append.structure = original.append.structure;
	} else {
		e.append.structure = b->structure.n > 0 ? b->structure : find_summarized_structure(s, t, body, &a);
	}
	store_read_damaged(s, body, &found);
	if (e.append.structure.n > 0 && use_intact_body(&e, b, buffer_bytes(&found), &a))
		result = STORE_OK;
	else if (store_format_level(s) >= STORE_LEVEL_COMPRESSED &&
	         entry_make_placeholder(&e, b->size, buffer_bytes(&found), &a))
		result = STORE_DAMAGED;
	if (result != STORE_FAILED) {
		entry_write(raw, &e);
		buffer_add(raw, e.body);
	}
	buffer_fini(&head);
	buffer_fini(&found);
	arena_fini(&a);
	return result;
}

enum store_result store_copy_damaged(struct store *s, lsn_t body, struct buffer *raw)
{
	struct kv_txn *t = kv_read(s->kv, NULL);
	struct journal_pin pin;
	struct index_body b;
	const enum kv_result found = t != NULL ? index_body(t, body, &b) : KV_FAILED;
	enum store_result result = found == KV_NOT_FOUND ? STORE_GONE : STORE_FAILED;

	journal_pin(&s->journal, &pin);
	if (found == KV_OK)
		result = copy_indexed_body(s, t, body, &b, raw);
	journal_unpin(&s->journal, &pin);
	kv_end(&t);
	return result;
}

/* ---- naming ---- */

/* Append "mailbox NAME: 2 damaged messages, UID 3,7", unless it has none. */
static void describe_affected(struct kv_txn *t, const struct mailbox *mailbox, struct number_set *damaged,
                              struct buffer *to)
{
	struct buffer uids = { 0 };
	unsigned long long live = 0, kept = 0;
	struct index_scan scan;
	struct message m;
	int64_t time;

	index_scan_messages(t, mailbox->id, 1, &scan);
	while (index_next_message(&scan, &m)) {
		if (number_set_has(damaged, m.body) && live++ < LISTED_UIDS)
			buffer_addf(&uids, "%s%u", live == 1 ? ", UID " : ",", m.uid);
	}
	index_scan_close(&scan);
	index_scan_kept(t, mailbox->id, 1, &scan);
	while (index_next_kept(&scan, &m, &time))
		kept += number_set_has(damaged, m.body);
	index_scan_close(&scan);
	if (live > LISTED_UIDS)
		buffer_add_str(&uids, ",...");
	if (kept > 0)
		buffer_addf(&uids, "; and %llu expunged", kept);
	if (live + kept > 0)
		buffer_addf(to, "mailbox %.*s: %llu damaged message%s%.*s", BYTES_FMT(mailbox->name), live,
		            live == 1 ? "" : "s", BYTES_FMT(buffer_bytes(&uids)));
	buffer_fini(&uids);
}

/* Describe the next affected mailbox after *ID in LINE. False: there is none. */
static bool next_affected(struct kv_txn *t, mailbox_id_t *id, struct number_set *damaged, struct buffer *line)
{
	struct mailbox m;

	buffer_clear(line);
	while (t != NULL && line->n == 0 && (*id = index_next_mailbox(t, *id)) != 0) {
		if (index_mailbox(t, *id, &m) == KV_OK)
			describe_affected(t, &m, damaged, line);
	}
	return line->n > 0;
}

void store_print_damaged(struct store *s, struct number_set *damaged, FILE *out)
{
	struct kv_txn *t = damaged->count > 0 ? kv_read(s->kv, NULL) : NULL;
	struct buffer line = { 0 };

	for (mailbox_id_t id = 0; next_affected(t, &id, damaged, &line);)
		(void)fprintf(out, "%.*s\n", BYTES_FMT(buffer_bytes(&line)));
	buffer_fini(&line);
	kv_end(&t);
}

void store_name_damaged(struct store *s, struct number_set *damaged, struct fault *why)
{
	struct kv_txn *t = damaged->count > 0 ? kv_read(s->kv, NULL) : NULL;
	struct buffer line = { 0 }, names = { 0 };
	size_t count = 0;

	for (mailbox_id_t id = 0; count <= NAMED_MAILBOXES && next_affected(t, &id, damaged, &line); count++) {
		buffer_add_str(&names, count > 0 ? "; " : "");
		buffer_add(&names, count < NAMED_MAILBOXES ? buffer_bytes(&line) : BYTES_LIT("and more mailboxes"));
	}
	if (count > 0)
		(void)fault_context(why, "%.*s", BYTES_FMT(buffer_bytes(&names)));
	buffer_fini(&line);
	buffer_fini(&names);
	kv_end(&t);
}

/* ---- reporting ---- */

void store_note_suspect(struct store *s, lsn_t lsn)
{
	(void)pthread_mutex_lock(&s->suspects.lock);
	if (s->suspects.entries.count < MAX_SUSPECTS)
		number_set_add(&s->suspects.entries, lsn);
	(void)pthread_mutex_unlock(&s->suspects.lock);
}

void store_take_suspects(struct store *s, struct number_set *to)
{
	const lsn_t applied = store_applied_lsn(s);
	struct number_set later = { 0 }, *noted = &s->suspects.entries;

	(void)pthread_mutex_lock(&s->suspects.lock);
	for (size_t i = 0; i < noted->count; i++)
		number_set_add(noted->at[i] <= applied ? to : &later, noted->at[i]);
	number_set_fini(noted);
	*noted = later;
	(void)pthread_mutex_unlock(&s->suspects.lock);
}
