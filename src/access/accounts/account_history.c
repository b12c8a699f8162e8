/* account_history.c - the log says which account gave up a name, and that account's record says where it is now. */
#include "account_history.h"

#include <string.h>

#include "account_address.h"
#include "change.h"
#include "names.h"
#include "strict_accounts.h"
#include "user_name.h"

bool history_holder(struct registry_txn *t, const struct config *config, struct bytes inbox, struct account *account_r)
{
	const struct names names = names_of(config, BYTES_NONE, true);
	struct buffer user = { 0 };
	const bool is_found = names_owner(&names, inbox, &user) &&
	                      account_by_name(t, config, buffer_bytes(&user), account_r);

	buffer_fini(&user);
	return is_found;
}

bool history_former_holder(struct registry_txn *t, const struct config *config, struct bytes address, struct arena *a,
                           struct account *account_r)
{
	const struct bytes key = address_key(config, address, a);
	const struct address parts = address_split(key);
	const struct bytes name = user_names_have_domains(config) ? user_name_short(config, key) : parts.local;
	const json_t *record = registry_get(t, FORMER_NAME_RECORDS, name);

	if (record == NULL || alias_find(t, key).n > 0 || address_account(t, config, address, account_r) ||
	    !account_by_id(t, bytes_of(json_get_text(record, "account")), account_r) ||
	    account_r->state == ACCOUNT_DELETED)
		return false;
	return account_has_domain(t, config, account_r, parts.domain, a);
}

struct rename_search {
	struct registry_txn *t;
	const struct config *config;
	const struct account *account;
	struct buffer *own, *reused;
};

static bool note_former_name(void *arg, const struct change *c)
{
	const struct rename_search *s = arg;
	const struct bytes inbox = bytes_of(c->mailbox);
	struct names names = names_of(s->config, BYTES_NONE, true);
	struct buffer user = { 0 }, lower = { 0 };

	names.virt = bytes_find(inbox, '!') < inbox.n; /* an administrator's configuration need not set `virtdomains` */
	if (c->kind == CHANGE_RENAME && strcmp(c->account, s->account->id) == 0 && names_owner(&names, inbox, &user) &&
	    !bytes_equal_nocase_str(buffer_bytes(&user), s->account->name)) {
		const char *holder;

		user_name_lower(buffer_bytes(&user), &lower);
		holder = json_get_text(registry_peek(s->t, FORMER_NAME_RECORDS, buffer_bytes(&lower)), "account");
		buffer_addf(strcmp(holder, s->account->id) == 0 ? s->own : s->reused, "%.*s\n",
		            BYTES_FMT(buffer_bytes(&user)));
	}
	buffer_fini(&user);
	buffer_fini(&lower);
	return true;
}

void history_former_names(struct registry_txn *t, const struct config *config, const struct account *a,
                          struct buffer *own, struct buffer *reused)
{
	change_each_of_account(t, bytes_of(a->id), 0, note_former_name,
	                       &(struct rename_search){ t, config, a, own, reused });
}

struct release_search {
	struct bytes inbox;
	const char *account;
};

static bool find_release(void *arg, const struct change *c)
{
	struct release_search *s = arg;

	if (c->kind != CHANGE_MOVE && bytes_equal_str(s->inbox, c->mailbox))
		s->account = c->account;
	return s->account == NULL;
}

static bool find_logged_owner(struct registry_txn *t, const struct config *config, struct bytes inbox, uint64_t after,
                              struct account *account_r)
{
	struct release_search s = { .inbox = inbox };

	change_each_of_mailbox(t, inbox, after, find_release, &s);
	if (s.account == NULL)
		return history_holder(t, config, inbox, account_r);
	return s.account[0] != '\0' && account_by_id(t, bytes_of(s.account), account_r);
}

struct name_proof {
	struct bytes inbox;
	uint64_t time;
	bool had_name;
};

/* The log does not show when a deleted account was revived. */
static bool check_name_at_time(void *arg, const struct change *c)
{
	struct name_proof *p = arg;

	if (c->kind == CHANGE_MOVE)
		return true;
	if (c->number <= p->time)
		p->had_name = c->kind == CHANGE_RENAME;
	else
		p->had_name = p->had_name && bytes_equal_str(p->inbox, c->mailbox);
	return c->number <= p->time;
}

bool history_reaches(const struct account *a, uint64_t after)
{
	return json_get_number(a->record, HISTORY_BEGINS) <= after;
}

bool history_is_forgotten(struct registry_txn *t, const struct config *config, struct bytes inbox, uint64_t after)
{
	struct name_proof proof = { inbox, after, true };
	struct account owner;

	if (change_last_forgotten_of(t, inbox) <= after)
		return false;
	if (!find_logged_owner(t, config, inbox, after, &owner) || owner.created_us > after ||
	    !history_reaches(&owner, after))
		return true;
	change_each_of_account(t, bytes_of(owner.id), 0, check_name_at_time, &proof);
	return !proof.had_name;
}

bool history_owner(struct registry_txn *t, const struct config *config, struct bytes inbox, uint64_t after,
                   struct account *account_r)
{
	return !history_is_forgotten(t, config, inbox, after) && find_logged_owner(t, config, inbox, after, account_r);
}

static bool note_deleted_owner(void *arg, const struct change *c)
{
	struct release_search *s = arg;

	if (c->kind == CHANGE_DELETE && bytes_equal_str(s->inbox, c->mailbox))
		s->account = c->account;
	return true;
}

bool history_last_deleted(struct registry_txn *t, struct bytes inbox, uint64_t after, struct account *account_r)
{
	struct release_search s = { .inbox = inbox, .account = "" };

	change_each_of_mailbox(t, inbox, after, note_deleted_owner, &s);
	return s.account[0] != '\0' && account_by_id(t, bytes_of(s.account), account_r);
}

bool history_still_deleted(struct registry_txn *t, struct bytes inbox, struct account *account_r)
{
	return history_last_deleted(t, inbox, 0, account_r) && account_r->state == ACCOUNT_DELETED;
}

void history_inbox(const struct config *config, const struct account *a, struct buffer *to)
{
	const struct names names = names_of(config, BYTES_NONE, true);

	names_inbox(&names, bytes_of(a->name), to);
}

bool history_revive(struct registry_txn *t, const struct config *config, struct account *a, struct bytes inbox,
                    struct bytes server, struct fault *why)
{
	struct names names = names_of(config, BYTES_NONE, true);
	struct buffer user = { 0 };
	bool is_free;

	names.virt = bytes_find(inbox, '!') < inbox.n; /* an administrator's configuration need not set `virtdomains` */
	(void)names_owner(&names, inbox, &user);
	is_free = (bytes_equal_str(buffer_bytes(&user), a->name) ||
	           (names_check_new_user(&names, buffer_bytes(&user), why) &&
	            strict_check_name(t, config, buffer_bytes(&user), why))) &&
	          account_check_new(t, config, buffer_bytes(&user), why);
	if (is_free) {
		account_set_name(t, a, buffer_bytes(&user));
		account_set_home(t, a, server, BYTES_NONE);
		account_set_state(t, a, server.n > 0 ? ACCOUNT_ACTIVE : ACCOUNT_EMPTY);
	}
	buffer_fini(&user);
	return is_free;
}
