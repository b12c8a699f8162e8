/* ledger_identify.c - finds the email of a message, and chooses the thread of a new email.
 *
 * Two emails are in one thread if they have the same base subject, and name a common Message-ID (RFC 8621 section 3).
 * Threads are never merged, because the thread of an email cannot change. */
#include <string.h>

#include "cyrus_ids.h"
#include "ledger_private.h"
#include "mime_envelope.h"
#include "threads.h"

#define MAX_THREAD_KEYS 16

/* The keys of its own Message-ID, of the thread's root, and of further ancestors up to its parent. */
struct thread_keys {
	uint64_t at[MAX_THREAD_KEYS];
	size_t count;
	struct buffer text; /* begins with the base subject */
	size_t subject_length;
};

static void add_thread_key(struct thread_keys *k, struct bytes id)
{
	if (k->count == MAX_THREAD_KEYS)
		memmove(&k->at[2], &k->at[3], (--k->count - 2) * sizeof(k->at[0]));
	k->text.n = k->subject_length;
	buffer_add(&k->text, id);
	k->at[k->count++] = entry_hash(buffer_bytes(&k->text));
}

static void read_thread_keys(struct bytes structure, struct thread_keys *k)
{
	struct bytes header, references = BYTES_NONE, id;
	struct envelope e = { 0 };
	struct arena a = { 0 };
	int64_t sent;

	(void)envelope_read(mime_blob_envelope(structure), ENVELOPE_IDS, &a, &e);
	(void)mime_base_subject(e.subject, &k->text);
	buffer_add_u8(&k->text, '\0');
	k->subject_length = k->text.n;
	if (mime_blob_header(structure, &header, &sent))
		references = mime_field(header, "References");
	if (threads_next_id(&e.message_id, &id))
		add_thread_key(k, id);
	while (threads_next_id(&references, &id))
		add_thread_key(k, id);
	if (threads_next_id(&e.in_reply_to, &id))
		add_thread_key(k, id);
	buffer_fini(&k->text);
	arena_fini(&a);
}

static uint32_t add_ledger_thread(struct ledger_content *c, uint64_t id)
{
	while (hash_index_get(&c->thread_ids, id) != 0)
		id++;
	ledger_emit(c, (struct ledger_op){ LEDGER_OP_THREAD, .n = { id } });
	return c->l.thread_count - 1;
}

/* Its own key comes first, because a reply may have arrived before it; then the nearest ancestor's. */
static uint32_t find_related_thread(const struct ledger_content *c, const struct thread_keys *k)
{
	for (size_t i = 0; i < k->count; i++) {
		const uint32_t thread = hash_index_get(&c->thread_keys, k->at[i == 0 ? 0 : k->count - i]);

		if (thread != 0 && c->l.threads[thread].size < LEDGER_MAX_THREAD_SIZE)
			return thread;
	}
	return 0;
}

static uint32_t choose_thread(struct ledger_content *c, struct bytes email_id, struct bytes structure)
{
	struct thread_keys k = { 0 };
	struct cyrus_ids cyrus;
	const bool has_own = mime_blob_cyrus_ids(structure, &cyrus) && cyrus.thread != 0;
	uint32_t thread;

	read_thread_keys(structure, &k);
	thread = has_own ? hash_index_get(&c->thread_ids, cyrus.thread) : find_related_thread(c, &k);
	if (thread == 0)
		thread = add_ledger_thread(c, has_own ? cyrus.thread : entry_hash(email_id));
	for (size_t i = 0; i < k.count; i++) {
		const uint32_t known = hash_index_get(&c->thread_keys, k.at[i]);
		const bool is_kept = i < 2 || i + 1 == k.count;

		if (is_kept && known != thread && (known == 0 || c->l.threads[known].size >= LEDGER_MAX_THREAD_SIZE))
			ledger_emit(c, (struct ledger_op){ LEDGER_OP_KEY, .n = { k.at[i], thread } });
	}
	return thread;
}

uint32_t ledger_identify(struct ledger_content *c, struct store_view *v, const struct message *message,
                         struct fault *why)
{
	struct ledger_op op = { LEDGER_OP_EMAIL, .n = { 0, 0, (uint64_t)message->internaldate, message->size } };
	char id[EMAIL_ID_MAX];
	struct bytes structure;
	uint32_t email;

	if (email_id_of(v, message, id, why) != STORE_OK)
		return 0;
	email = ledger_any_email(c, bytes_of(id));
	if (c->l.emails[email].copies != 0)
		return email;
	if (email != 0) {
		op.n[0] = email;
		op.n[1] = c->l.emails[email].thread;
	} else if (store_view_summary(v, message, &structure, why) == STORE_OK) {
		op.text = bytes_of(id);
		op.n[0] = c->l.email_count;
		op.n[1] = choose_thread(c, op.text, structure);
	} else {
		return 0;
	}
	ledger_emit(c, op);
	return (uint32_t)op.n[0];
}
