/* outbox_file.c - a filing has an operation id, so a second attempt finds the first one's message. */
#include "outbox_file.h"

#include "arena_grow.h"
#include "clock.h"
#include "holds.h"
#include "imap_flags.h"
#include "imap_lex.h"
#include "keywords.h"
#include "move_gate.h"
#include "new_message.h"
#include "words.h"

struct mail_user outbox_file_user(struct backend *b, struct bytes user)
{
	return mail_absent_user(&b->mail, folder_of_user(user).n > 0 ? BYTES_LIT("anyone") : user);
}

struct bytes outbox_file_inbox(const struct backend *b, struct bytes user, struct arena *a)
{
	const struct names names = mail_names(&b->mail, user, false);
	struct bytes name = folder_of_user(user);
	struct buffer inbox = { 0 };

	if (name.n > 0)
		return name;
	names_inbox(&names, user, &inbox);
	return arena_adopt(a, &inbox);
}

static struct bytes mailbox_to_file_in(const struct backend *b, const struct bytes *words, struct arena *a)
{
	return words[XFILE_MAILBOX].n > 0 ? words[XFILE_MAILBOX] : outbox_file_inbox(b, words[XFILE_USER], a);
}

void outbox_file_flags(struct append_target *t, struct bytes flags, acl_rights_t rights, struct arena *a)
{
	struct bytes *keywords = NULL, word;
	size_t cap = 0;

	while (words_next(&flags, &word)) {
		t->flags |= imap_flag_of(word) & access_flags(rights);
		if ((rights & ACL_WRITE) != 0 && t->keyword_count < KEYWORD_SLOTS && keyword_is_valid(word)) {
			t->keywords = keywords = arena_grow(a, keywords, t->keyword_count, &cap, sizeof(*keywords));
			keywords[t->keyword_count++] = word;
		}
	}
}

static enum attempt admit_filing(struct backend *b, const struct bytes *words, const struct mailbox *m,
                                 struct append_target *t, struct arena *a, struct fault *why)
{
	const struct mail_user user = outbox_file_user(b, words[XFILE_USER]);
	acl_rights_t rights = ACL_ALL;
	struct mail_error e;

	t->quota = QUOTA_CHECK_NONE;
	if (words[XFILE_MAILBOX].n > 0) {
		if (!mail_check(&user, MAY_FILE, m->name, m->acl, &rights, &e)) {
			const bool is_later = e.code == MAIL_GROUPS_UNKNOWN;

			(void)fault_set(why, is_later ? FAULT_TRANSIENT : FAULT_CLIENT, "%s", e.why.what);
			return is_later ? ATTEMPT_LATER : ATTEMPT_REFUSED;
		}
		t->quota = config_switch(b->cfg, "lmtp_strict_quota") ? QUOTA_CHECK : QUOTA_CHECK_OVER;
	}
	outbox_file_flags(t, words[XFILE_FLAGS], rights, a);
	t->reader = mail_reader(&user, m->name);
	return ATTEMPT_DONE;
}

enum attempt outbox_file_result(enum store_result result, struct fault *why)
{
	if (result == STORE_OK)
		return ATTEMPT_DONE;
	(void)fault_set(why, FAULT_TRANSIENT, "%s", store_result_name(result));
	return result == STORE_OVER_QUOTA || result == STORE_LIMIT || result == STORE_BAD ? ATTEMPT_REFUSED
	                                                                                  : ATTEMPT_LATER;
}

/* The parts of an id are separated by dots, and counted from 0. */
static struct bytes part_of_xfile_id(struct bytes id, unsigned index)
{
	while (index-- > 0)
		(void)bytes_cut(&id, '.');
	return bytes_cut(&id, '.');
}

struct bytes outbox_file_delivery_id(struct arena *a, struct bytes job, struct bytes delivery)
{
	return bytes_of(arena_printf(a, XFILE_DELIVERY "%.*s.%.*s", BYTES_FMT(job), BYTES_FMT(delivery)));
}

/* Empty: ID is malformed. */
static struct bytes op_id_of_filing(struct bytes id, struct arena *a)
{
	const struct bytes hex = part_of_xfile_id(id, 2);
	const size_t size = hex.n / 2;
	uint8_t delivery[OP_ID_MAX];

	if (!bytes_starts(id, BYTES_LIT(XFILE_DELIVERY)))
		return id;
	if (size == 0 || size > OP_ID_MAX || !bytes_read_hex(hex, delivery, size))
		return BYTES_NONE;
	return append_twin_id(bytes_make(delivery, size), arena_alloc(a, OP_ID_MAX));
}

static const struct intent_origin *origin_of_filing(const struct bytes *words, struct arena *a)
{
	struct intent_origin *origin = arena_alloc(a, sizeof(*origin));

	*origin = (struct intent_origin){ .job = words[XFILE_ID],
		                          .user = words[XFILE_USER],
		                          .via = BYTES_LIT("outbox"),
		                          .began_ns = clock_mono_ns() };
	if (bytes_starts(origin->job, BYTES_LIT(XFILE_NOTICE))) {
		origin->job = part_of_xfile_id(origin->job, 1);
		origin->via = BYTES_LIT("notice");
	} else if (bytes_starts(origin->job, BYTES_LIT(XFILE_DELIVERY))) {
		origin->job = part_of_xfile_id(origin->job, 1);
	}
	return origin;
}

enum attempt outbox_file_prepare(struct backend *b, const struct bytes words[XFILE_WORDS], struct arena *a,
                                 struct intent *in_r, struct fault *why)
{
	const struct bytes op_id = op_id_of_filing(words[XFILE_ID], a);
	struct append_target *t = arena_zalloc(a, sizeof(*t));
	struct new_message message;
	enum store_result found;
	enum attempt result;
	struct store_view *v;
	struct mailbox m;
	uint64_t date;

	if (!bytes_to_u64(words[XFILE_DATE], UINT32_MAX, &date) || op_id.n == 0 || words[XFILE_MESSAGE].n == 0 ||
	    words[XFILE_USER].n == 0 || words[XFILE_USER].n > sizeof(FOLDER_USER) + MAILBOX_NAME_MAX ||
	    words[XFILE_MAILBOX].n > MAILBOX_NAME_MAX)
		return outbox_file_result(STORE_BAD, why);
	t->internaldate = (int64_t)date;
	t->mailbox = mailbox_to_file_in(b, words, a);
	if (holds_mailbox(b->holds, t->mailbox) || holds_user(b, words[XFILE_USER]))
		return outbox_file_result(STORE_NOT_MASTER, why);
	if ((v = backend_view(b, why)) == NULL)
		return ATTEMPT_LATER;
	found = store_view_mailbox(v, t->mailbox, &m, why);
	result = found == STORE_OK ? admit_filing(b, words, &m, t, a, why) : outbox_file_result(found, why);
	store_view_close(&v);
	if (result != ATTEMPT_DONE)
		return found == STORE_NO_MAILBOX && !move_gate_has_moved(b, t->mailbox) ? ATTEMPT_NO_MAILBOX : result;
	message = new_message_prepare(&b->mail, words[XFILE_MESSAGE], &message_as_stored, a);
	*in_r = (struct intent){ .op = INTENT_APPEND,
		                 .origin = origin_of_filing(words, a),
		                 .append = { .targets = t,
		                             .target_count = 1,
		                             .op_id = op_id,
		                             .body = message.body,
		                             .structure = message.structure } };
	return ATTEMPT_DONE;
}

enum attempt outbox_file(struct outbox *o, const struct bytes words[XFILE_WORDS], struct arena *a, struct fault *why)
{
	const struct bytes mailbox = mailbox_to_file_in(o->backend, words, a);
	struct intent in;
	const char *server;
	enum attempt result = outbox_file_prepare(o->backend, words, a, &in, why);

	if (result == ATTEMPT_NO_MAILBOX || move_gate_has_moved(o->backend, mailbox)) {
		result = outbox_locate(o, mailbox, a, &server, why);
		if (result == ATTEMPT_DONE)
			return outbox_xfile(o, server, words, XFILE_WORDS, NULL, why);
		if (result == ATTEMPT_NO_MAILBOX) /* it may have moved here meanwhile */
			result = outbox_file_prepare(o->backend, words, a, &in, why);
	}
	return result == ATTEMPT_DONE ? outbox_file_result(outbox_commit(o, PARTITION_NONE, &in, a).result, why)
	                              : result;
}
