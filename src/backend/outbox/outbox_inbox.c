/* outbox_inbox.c - the likely places are tried before all servers are asked. */
#include "outbox_inbox.h"

#include "move_gate.h"
#include "server_addresses.h"
#include "view_find.h"
#include "view_others.h"

static struct bytes mailboxid_in(const struct backend *b, size_t partition, const struct mailbox *m, struct arena *a)
{
	struct buffer text = { 0 };
	struct mailbox of_set = *m;

	of_set.id = tagged(partition, untagged(m->id));
	mail_mailbox_id(&b->mail, &of_set, &text);
	return arena_adopt(a, &text);
}

/* A renewal of the UIDVALIDITY changes the middle of "Mnumber-uidvalidity-server". */
static bool are_equal_but_for_renewal(struct bytes x, struct bytes y)
{
	const size_t start = bytes_find(x, '-') + 1;

	if (!bytes_starts(x, BYTES_LIT("M")) || start > x.n || !bytes_starts(y, bytes_sub(x, 0, start)))
		return bytes_equal(x, y);
	x = bytes_from(x, start);
	y = bytes_from(y, start);
	return bytes_equal(bytes_from(x, bytes_find(x, '-')), bytes_from(y, bytes_find(y, '-')));
}

static enum store_result search_for_mailboxid(struct backend *b, struct store_view *v, const struct bytes *words,
                                              struct arena *a, struct mailbox *m_r, struct fault *why)
{
	const bool is_user = names_is_user_root(words[INBOX_WORD_NAME]);
	const struct found_mailboxes found = store_view_find_mailboxid(v, words[INBOX_WORD_ID], a);
	size_t offset;

	for (size_t i = 0; i < found.count; i++) {
		if (store_view_mailbox_by_id(v, found.ids[i], m_r, why) != STORE_OK)
			return STORE_FAILED;
		if ((is_user ? names_is_user_root(m_r->name) : names_owner_level(m_r->name, &offset).n == 0) &&
		    !names_is_deleted(m_r->name, NULL, NULL) &&
		    mail_mailbox_has_id(&b->mail, m_r, words[INBOX_WORD_ID]))
			return STORE_OK;
	}
	return store_view_has_failed(v) ? STORE_FAILED : STORE_NO_MAILBOX;
}

enum attempt outbox_inbox_find_here(struct backend *b, const struct bytes *words, struct arena *a, struct bytes *name_r,
                                    struct fault *why)
{
	enum store_result result;
	struct store_view *v;
	uint64_t uidvalidity;
	struct mailbox m;

	if (words[INBOX_WORD_NAME].n == 0 || words[INBOX_WORD_NAME].n > MAILBOX_NAME_MAX ||
	    !bytes_to_u64(words[INBOX_WORD_UIDVALIDITY], UINT32_MAX, &uidvalidity)) {
		(void)fault_set(why, FAULT_CLIENT, "the name or the UIDVALIDITY is invalid");
		return ATTEMPT_NO_MAILBOX;
	}
	if ((v = backend_view(b, why)) == NULL)
		return ATTEMPT_LATER;
	result = store_view_mailbox(v, words[INBOX_WORD_NAME], &m, why);
	if (result == STORE_NO_MAILBOX ||
	    (result == STORE_OK && m.uidvalidity != uidvalidity &&
	     !are_equal_but_for_renewal(mailboxid_in(b, partition_of(m.id), &m, a), words[INBOX_WORD_ID])))
		result = search_for_mailboxid(b, v, words, a, &m, why);
	if (result == STORE_OK)
		*name_r = arena_copy(a, m.name);
	store_view_close(&v);
	if (result == STORE_OK && !move_gate_has_moved(b, *name_r))
		return ATTEMPT_DONE;
	(void)fault_set(why, FAULT_TRANSIENT, "%s",
	                result == STORE_OK ? "the user is moving" : store_result_name(result));
	return result == STORE_NO_MAILBOX ? ATTEMPT_NO_MAILBOX : ATTEMPT_LATER;
}

/* The name is sent in hexadecimal, because the text of an answer cannot hold all bytes. */
static enum attempt ask_for_inbox(struct outbox *o, const char *server, const struct bytes *words, struct arena *a,
                                  struct bytes *name_r, struct fault *why)
{
	struct buffer answer = { 0 };
	enum attempt result = outbox_xfile(o, server, words, INBOX_WORDS, &answer, why);
	const size_t size = answer.n / 2;
	uint8_t *name = arena_alloc(a, size + 1);

	if (result == ATTEMPT_DONE && size > 0 && bytes_read_hex(buffer_bytes(&answer), name, size)) {
		*name_r = bytes_make(name, size);
	} else if (result != ATTEMPT_NO_MAILBOX) {
		(void)fault_context(why, "cannot search for the user on a server that is down or of an older version");
		result = ATTEMPT_LATER;
	}
	buffer_fini(&answer);
	return result;
}

/* The server that has the name now is the first to be asked. */
static enum attempt search_cluster_for_inbox(struct outbox *o, const struct bytes *words, struct arena *a,
                                             struct bytes *name_r, struct fault *why)
{
	struct backend *b = o->backend;
	const char *first, *const *servers = server_addresses_list(b->server_addresses, a);
	enum attempt result = outbox_locate(o, words[INBOX_WORD_NAME], a, &first, why), next;
	struct fault what;

	if (result == ATTEMPT_DONE && (result = ask_for_inbox(o, first, words, a, name_r, why)) == ATTEMPT_DONE)
		return result;
	for (next = outbox_inbox_find_here(b, words, a, name_r, &what); next != ATTEMPT_DONE; servers++) {
		if (next == ATTEMPT_LATER) {
			result = next;
			*why = what;
		}
		if (*servers == NULL)
			return result;
		if (bytes_equal_nocase_str(bytes_of(*servers), first) ||
		    bytes_equal_nocase_str(bytes_of(*servers), b->server))
			continue;
		next = ask_for_inbox(o, *servers, words, a, name_r, &what);
	}
	return next;
}

enum attempt outbox_inbox_find(struct outbox *o, size_t partition, const struct outbox_job *job, struct bytes name,
                               struct arena *a, struct bytes *name_r, struct fault *why)
{
	struct store_view *v = store_view_open(o->backend->stores->stores[partition], why);
	struct bytes words[INBOX_WORDS] = { job->mailboxid, name, BYTES_LIT("0") }, here = BYTES_NONE;
	enum attempt result;
	struct mailbox m;

	if (v == NULL)
		return ATTEMPT_LATER;
	if (store_view_mailbox_by_id(v, job->inbox, &m, why) == STORE_OK && !names_is_moving(m.name) &&
	    (m.uidvalidity == job->uidvalidity || bytes_equal(m.name, name)))
		here = arena_copy(a, m.name);
	store_view_close(&v);
	if (here.n > 0 && !names_is_deleted(here, NULL, NULL) && !move_gate_has_moved(o->backend, here)) {
		*name_r = here;
		return ATTEMPT_DONE;
	}
	/* A job of an older version has no MAILBOXID. This is the right one if the INBOX was created here. */
	if (job->mailboxid.n == 0) {
		m = (struct mailbox){ .id = job->inbox, .uidvalidity = job->uidvalidity };
		words[INBOX_WORD_ID] = mailboxid_in(o->backend, partition, &m, a);
		words[INBOX_WORD_UIDVALIDITY] = bytes_of(arena_printf(a, "%u", job->uidvalidity));
	}
	result = here.n > 0 && names_is_deleted(here, NULL, NULL) && !names_is_stale(here, &here)
	                 ? ATTEMPT_NO_MAILBOX
	                 : search_cluster_for_inbox(o, words, a, name_r, why);
	if (result == ATTEMPT_NO_MAILBOX)
		(void)fault_set(why, FAULT_CLIENT, "the user is deleted");
	return result;
}
