/* submission_sender.c - whether a user may still send a job. Their account and their addresses may have changed while
 * it waited. */
#include "account_history.h"
#include "account_login.h"
#include "address.h"
#include "mime.h"
#include "mime_forms.h"
#include "mime_syntax.h"
#include "muted_account.h"
#include "own_address.h"
#include "registry.h"
#include "submission_private.h"
#include "words.h"

struct job_sender {
	struct backend *backend;
	struct arena *arena;
	struct bytes user;
	const char *id;      /* of the account */
	struct bytes former; /* the main address when the job was submitted */
};

/* The mail of a disabled account waits, because it may be an intruder's. */
static bool find_enabled_sender(struct job_sender *s, struct bytes root, struct fault *why)
{
	struct registry_txn *t = registry_read();
	struct account account;
	bool ok = history_holder(t, s->backend->cfg, root, &account);

	if (ok)
		s->id = arena_str(s->arena, bytes_of(account.id));
	ok = ok ? account_check_enabled(&account, why)
	        : fault_set(why, FAULT_TRANSIENT, "the user's account cannot be found");
	registry_end(&t);
	return ok && !account_is_muted(s->backend->cfg, s->user, why);
}

/* The mail of a renamed user is sent from their former address, until somebody else gets that. */
static bool is_vacant_former_address(const struct job_sender *s, struct bytes address)
{
	struct registry_txn *t;
	struct account other;
	bool is_taken;

	if (!own_address_is_same(address, s->former))
		return false;
	t = registry_read();
	is_taken = address_account(t, s->backend->cfg, address, &other) && !bytes_equal_str(bytes_of(other.id), s->id);
	registry_end(&t);
	return !is_taken && own_address_alias(s->backend->cfg, s->user, address, s->arena) != ALIAS_OF_OTHERS;
}

static enum attempt check_sender_address(const struct job_sender *s, struct bytes address, struct fault *why)
{
	if (is_vacant_former_address(s, address) ||
	    own_address_is_allowed(s->backend, s->backend->shards[0].loop, s->user, s->id, address, why))
		return ATTEMPT_DONE;
	if (why->kind != FAULT_NONE)
		return ATTEMPT_LATER;
	(void)fault_set(why, FAULT_CLIENT, "%.*s is no longer one of the user's addresses", BYTES_FMT(address));
	return ATTEMPT_REFUSED;
}

static enum attempt check_sender_fields(const struct job_sender *s, struct bytes header, struct fault *why)
{
	enum attempt result = ATTEMPT_DONE;
	struct bytes name, body;

	while (result == ATTEMPT_DONE && mime_next_field(&header, &name, &body)) {
		const struct email_address *addresses;
		size_t count;

		if (!words_have(BYTES_LIT(SUBMISSION_AUTHOR_FIELDS), name))
			continue;
		addresses = email_addresses(body, s->arena, &count);
		for (size_t i = 0; result == ATTEMPT_DONE && i < count; i++)
			result = check_sender_address(s, addresses[i].email, why);
	}
	return result;
}

enum attempt submission_check_sender(struct backend *b, struct bytes root, struct bytes user, struct bytes sender,
                                     struct bytes former, struct bytes message, struct arena *a, struct fault *why)
{
	struct job_sender s = { .backend = b, .arena = a, .user = user, .former = former };
	enum attempt result;

	if (!find_enabled_sender(&s, root, why))
		return ATTEMPT_LATER;
	result = sender.n > 0 ? check_sender_address(&s, sender, why) : ATTEMPT_DONE;
	if (result == ATTEMPT_DONE)
		result = check_sender_fields(&s, mime_header_of(message), why);
	/* If the user has just been renamed, their aliases no longer reach the name that was checked. */
	return result == ATTEMPT_REFUSED && !find_enabled_sender(&s, root, why) ? ATTEMPT_LATER : result;
}
