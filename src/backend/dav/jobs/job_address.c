/* job_address.c - finds the local users behind a recipient's address. If only the MTA or a frontend can resolve it
 * completely, it also gets mail. */
#include "job_pass.h"

#include "account_history.h"
#include "address_forms.h"
#include "imip.h"
#include "own_address.h"
#include "registry.h"
#include "source_account.h"

struct job_lookup {
	struct job_run *run;
	const struct config *config;
	struct bytes *inboxes;
	size_t count;
	bool needs_directory; /* the registry does not know the user */
};

static struct bytes inbox_of_recipient(const struct job_lookup *l, struct bytes user)
{
	const struct names names = mail_names(&l->run->pass->backend->mail, BYTES_NONE, false);

	return names_inbox_in(&l->run->arena, &names, user);
}

static const char *add_single_recipient(struct job_lookup *l, struct bytes user)
{
	l->inboxes = arena_alloc(&l->run->arena, sizeof(*l->inboxes));
	l->inboxes[l->count++] = inbox_of_recipient(l, user);
	return NULL;
}

static const char *add_alias_recipients(struct job_lookup *l, struct registry_txn *t, struct bytes alias)
{
	struct address_targets *targets = arena_zalloc(&l->run->arena, sizeof(*targets));
	struct account account;

	targets->arena = &l->run->arena;
	if (!alias_expand(t, alias, targets, &l->run->why))
		return JOB_WAITS;
	l->inboxes = arena_array(&l->run->arena, targets->count, sizeof(*l->inboxes));
	for (size_t i = 0; i < targets->count; i++) {
		const struct address_target *to = &targets->at[i];

		if (to->kind == TARGET_ACCOUNT && account_by_id(t, bytes_of(to->value), &account) &&
		    account.state != ACCOUNT_EMPTY)
			l->inboxes[l->count++] = inbox_of_recipient(l, bytes_of(to->user));
	}
	if (l->count < targets->count)
		return JOB_BY_MAIL;
	return l->count > 0 ? NULL : ITIP_BAD_USER;
}

/* Only frontends query LDAP and SQL, and so only they know where a detail without '+' begins. The sender's own account
 * shows whether the site has such a source. */
static bool may_be_known_elsewhere(const struct job_lookup *l, struct registry_txn *t, struct bytes key)
{
	struct account sender;

	if (!bytes_equal(address_registered_form(t, l->config, key, &l->run->arena), key))
		return true;
	return alias_find_catch_all(t, key).n > 0 || bytes_equal_str(address_split(key).local, "postmaster") ||
	       (history_holder(t, l->config, l->run->pass->root, &sender) && source_account_is_bound(&sender));
}

static const char *look_up_in_registry(struct job_lookup *l, struct registry_txn *t, struct bytes address)
{
	struct job_run *r = l->run;
	const struct bytes key = address_key(l->config, address, &r->arena), alias = alias_find(t, key);
	const bool is_ours = address_domain_is_ours(t, l->config, address_split(key).domain);
	struct account account;

	if (own_address_at_server(r->pass->backend, t, address, &r->arena, &account) ||
	    (address_account(t, l->config, address, &account) &&
	     (is_ours ||
	      own_address_is_same(key, own_address_main(r->pass->backend, t, bytes_of(account.name), &r->arena)))))
		return account.state == ACCOUNT_EMPTY ? JOB_BY_MAIL : add_single_recipient(l, bytes_of(account.name));
	if (alias.n > 0 && (is_ours || alias.n == key.n))
		return add_alias_recipients(l, t, alias);
	if (history_former_holder(t, l->config, address, &r->arena, &account) && account.state != ACCOUNT_EMPTY)
		return add_single_recipient(l, bytes_of(account.name));
	if (!is_ours || may_be_known_elsewhere(l, t, key))
		return JOB_BY_MAIL;
	l->needs_directory = true;
	return ITIP_BAD_USER;
}

/* Users of Cyrus backends need no account, and this server's copy of the registry may lack a new one. */
static const char *look_up_in_directory(struct job_lookup *l, struct bytes address)
{
	struct buffer user = { 0 }, folder = { 0 };
	struct job_run *r = l->run;
	enum attempt found = ATTEMPT_NO_MAILBOX;
	const char *server;

	names_recipient(l->config, NULL, address, true, &user, &folder);
	if (user.n > 0)
		(void)add_single_recipient(l, buffer_bytes(&user));
	if (l->count > 0 && l->inboxes[0].n <= NAMES_MAX)
		found = outbox_locate(r->pass->outbox, l->inboxes[0], &r->arena, &server, &r->why);
	if (found != ATTEMPT_DONE)
		l->count = 0;
	buffer_fini(&user);
	buffer_fini(&folder);
	return found == ATTEMPT_DONE ? NULL : found == ATTEMPT_LATER ? JOB_WAITS : ITIP_BAD_USER;
}

const char *job_resolve(struct job_run *r, struct bytes address, struct bytes **inboxes_r, size_t *count_r)
{
	struct job_lookup l = { .run = r, .config = r->pass->backend->cfg };
	struct registry_txn *t;
	const char *state;

	*count_r = 0;
	(void)fault_set(&r->why, FAULT_CLIENT, "no user has this address");
	if (!imip_is_address(address))
		return ITIP_BAD_USER;
	t = registry_read();
	if (!registry_is_certain(t, REGISTRY_TO_REFUSE)) {
		registry_end(&t);
		(void)fault_set(&r->why, FAULT_TRANSIENT, "this server has not received the accounts yet");
		return JOB_WAITS;
	}
	address = address_follow_domain(t, l.config, address, &r->arena);
	state = look_up_in_registry(&l, t, address);
	registry_end(&t);
	if (l.needs_directory)
		state = look_up_in_directory(&l, address);
	*inboxes_r = l.inboxes;
	*count_r = l.count;
	return state;
}
