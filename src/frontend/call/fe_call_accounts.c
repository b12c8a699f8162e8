/* fe_call_accounts.c - a user's accounts, from one walk of the mailboxes that LIST would visit for them. */
#include <openssl/sha.h>
#include <stdlib.h>
#include <string.h>

#include "account.h"
#include "acl_inherit.h"
#include "alloc.h"
#include "collection_rights.h"
#include "dav_path.h"
#include "fe_call.h"
#include "location.h"
#include "registry.h"

#define JMAP_MAX_ACCOUNTS 1000
#define JMAP_RIGHTS_TO_SEE (ACL_LOOKUP | ACL_READ)
#define JMAP_RIGHTS_TO_CHANGE \
	(ACL_SEEN | ACL_WRITE | ACL_INSERT | ACL_CREATE | ACL_DELETE_MAILBOX | ACL_DELETE | ACL_EXPUNGE | ACL_ADMIN)

struct account_walk {
	struct names names;
	struct fe_call_accounts *accounts;
	bool serves_contacts;
	struct map places; /* by root: the index in ACCOUNTS, plus one */
};

void fe_call_digest(struct bytes text, char *to, size_t size)
{
	uint8_t digest[SHA256_DIGEST_LENGTH];

	(void)SHA256(text.p, text.n, digest);
	for (size_t i = 0; i + 1 < size; i++)
		to[i] = "0123456789abcdef"[i % 2 == 0 ? digest[i / 2] >> 4 : digest[i / 2] & 15];
	to[size - 1] = '\0';
}

/* Returns NULL if there are too many. */
static struct fe_call_account *account_at_root(struct account_walk *w, struct bytes root)
{
	struct fe_call_accounts *all = w->accounts;
	const uintptr_t place = (uintptr_t)map_get(&w->places, root);

	if (place != 0)
		return &all->at[place - 1];
	if (all->count == JMAP_MAX_ACCOUNTS)
		return NULL;
	all->at = must_realloc(all->at, all->count + 1, sizeof(*all->at));
	all->at[all->count] = (struct fe_call_account){ .root = arena_str(&all->arena, root),
		                                        .is_personal = all->count == 0,
		                                        .has_mail = all->count == 0,
		                                        .has_contacts = all->count == 0 && w->serves_contacts,
		                                        .may_create_at_top = all->count == 0,
		                                        .is_shared = !names_is_user_root(root),
		                                        .is_read_only = all->count > 0 };
	(void)map_put(&w->places, root, (void *)(uintptr_t)(all->count + 1));
	return &all->at[all->count++];
}

static bool add_to_account(void *arg, struct bytes name, struct bytes location, struct bytes acl)
{
	struct account_walk *w = arg;
	const struct bytes root = names_top(name), server = location_of(location).server;
	struct fe_call_account *a = &w->accounts->at[0];

	if (!bytes_equal_str(root, a->root)) {
		const bool is_book = w->serves_contacts && mailbox_type_of(acl) == MAILBOX_ADDRESSBOOK &&
		                     dav_is_collection(name, NULL);
		const acl_rights_t rights = is_book ? collection_rights(&w->names, name, acl)
		                            : names_is_visible(&w->names, name) ? names_rights(&w->names, name, acl)
		                                                                : 0;

		if ((rights & JMAP_RIGHTS_TO_SEE) != JMAP_RIGHTS_TO_SEE || (a = account_at_root(w, root)) == NULL)
			return true;
		*(is_book ? &a->has_contacts : &a->has_mail) = true;
		a->is_read_only = a->is_read_only && (rights & JMAP_RIGHTS_TO_CHANGE) == 0;
		/* A mailbox that inherits nothing would be hidden from its creator. */
		if (names_is_user_root(name) && acl_inherits_beside_inbox(w->names.config))
			a->may_create_at_top = (rights & ACL_CREATE) != 0;
	}
	if (a->server == NULL)
		a->server = arena_str(&w->accounts->arena, server);
	else if (a->elsewhere == NULL && !bytes_equal_nocase_str(server, a->server))
		a->elsewhere = arena_str(&w->accounts->arena, name);
	return true;
}

static void name_shared_account(struct account_walk *w, struct fe_call_account *a)
{
	char *id = arena_alloc(&w->accounts->arena, FE_CALL_ID_SIZE);
	struct buffer name = { 0 };

	id[0] = 'S';
	fe_call_digest(bytes_of(a->root), id + 1, FE_CALL_ID_SIZE - 1);
	names_to_external(&w->names, bytes_of(a->root), &name);
	a->id = id;
	a->name = arena_adopt_str(&w->accounts->arena, &name);
}

static void name_user_account(struct account_walk *w, struct registry_txn *t, struct fe_call_account *a)
{
	struct buffer owner = { 0 }, decoded = { 0 };
	struct account record;

	if (names_owner(&w->names, bytes_of(a->root), &owner) &&
	    account_by_name(t, w->names.config, buffer_bytes(&owner), &record)) {
		a->id = arena_str(&w->accounts->arena, bytes_of(record.id));
		a->name = arena_str(&w->accounts->arena, names_decode_user(buffer_bytes(&owner), &decoded));
	}
	buffer_fini(&owner);
	buffer_fini(&decoded);
}

/* Push follows only the first accounts, so address books must not displace those with mail. */
static void put_mail_accounts_first(struct fe_call_accounts *all)
{
	struct fe_call_account *sorted = must_calloc(all->count, sizeof(*sorted));
	size_t count = 0;

	for (int round = 0; round < 2; round++) {
		for (size_t i = 0; i < all->count; i++) {
			if (all->at[i].has_mail == (round == 0))
				sorted[count++] = all->at[i];
		}
	}
	free(all->at);
	all->at = sorted;
}

/* A user who has no record in the registry yet has no id, and is omitted. Returns false if the registry has failed. */
static bool name_accounts(struct account_walk *w)
{
	struct fe_call_accounts *all = w->accounts;
	struct registry_txn *t = registry_read();
	size_t kept = 0;
	bool ok;

	for (size_t i = 0; i < all->count; i++) {
		if (all->at[i].is_shared)
			name_shared_account(w, &all->at[i]);
		else
			name_user_account(w, t, &all->at[i]);
		if (all->at[i].id != NULL)
			all->at[kept++] = all->at[i];
	}
	all->count = kept;
	ok = !registry_has_failed(t, NULL);
	registry_end(&t);
	return ok;
}

bool fe_call_accounts_read(const struct fe_caller *user, struct fe_call_accounts *accounts)
{
	const struct frontend *fe = user->shard->fe;
	const uint64_t mark = on_demand_mark();
	struct account_walk w = { .names = frontend_names(fe, bytes_of(user->name), false), .accounts = accounts };
	const struct grants_scope *scope;
	bool ok;

	*accounts = (struct fe_call_accounts){ 0 };
	w.names.is_utf8 = true;
	w.serves_contacts = config_switch(fe->config, "dav");
	(void)account_at_root(&w, names_inbox_in(&accounts->arena, &w.names, bytes_of(user->name)));
	scope = locations_scope_of(fe->locations, &w.names, &accounts->arena);
	locations_each_within(fe->locations, scope, BYTES_NONE, BYTES_NONE, add_to_account, &w);
	put_mail_accounts_first(accounts);
	ok = locations_has_scope(fe->locations, scope) && accounts->at[0].server != NULL && name_accounts(&w) &&
	     accounts->count > 0 && strcmp(accounts->at[0].id, user->id) == 0 && on_demand_mark() == mark;
	map_fini(&w.places);
	if (!ok)
		fe_call_accounts_fini(accounts);
	return ok;
}

bool fe_call_accounts_read_after(const struct fe_pause *pause, const struct fe_caller *user,
                                 struct fe_call_accounts *accounts)
{
	const bool was_certain = fe_pause_may_refuse(pause); /* a server's report may end during the read */
	const bool ok = fe_call_accounts_read(user, accounts);

	accounts->is_certain = ok && was_certain && fe_pause_may_refuse(pause);
	return ok;
}

void fe_call_accounts_fini(struct fe_call_accounts *accounts)
{
	arena_fini(&accounts->arena);
	free(accounts->at);
	*accounts = (struct fe_call_accounts){ 0 };
}

const struct fe_call_account *fe_call_account_of(const struct fe_call_accounts *accounts, struct bytes id)
{
	for (size_t i = 0; i < accounts->count; i++) {
		if (bytes_equal_str(id, accounts->at[i].id))
			return &accounts->at[i];
	}
	return NULL;
}

struct fe_call_lookup {
	struct fe_caller user;
	struct fe_pause pause;
	fe_call_accounts_fn *fn;
	void *arg;
};

static void try_account_lookup(void *arg)
{
	struct fe_call_lookup *l = arg;
	struct fe_call_accounts accounts;
	const bool ok = fe_call_accounts_read_after(&l->pause, &l->user, &accounts);

	if (!ok && fe_pause_to_retry(&l->pause, FE_CALL_COPY_PATIENCE_MS))
		return;
	l->fn(l->arg, ok ? &accounts : NULL);
	fe_call_accounts_fini(&accounts);
	fe_call_lookup_cancel(&l);
}

struct fe_call_lookup *fe_call_look_up(const struct fe_caller *user, bool is_fresh, fe_call_accounts_fn *fn, void *arg)
{
	struct fe_call_lookup *l = must_alloc(sizeof(*l));

	*l = (struct fe_call_lookup){ *user, { .fe = user->shard->fe, .fn = try_account_lookup, .arg = l }, fn, arg };
	if (is_fresh)
		fe_pause_to_refresh(&l->pause);
	else
		fe_pause_for(&l->pause, 0);
	return l;
}

void fe_call_lookup_cancel(struct fe_call_lookup **lookup)
{
	if (*lookup != NULL)
		fe_pause_cancel(&(*lookup)->pause);
	free(*lookup);
	*lookup = NULL;
}
