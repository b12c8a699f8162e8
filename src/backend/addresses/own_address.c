/* own_address.c - aliases come from the registry and from the external list ":senders". */
#include "own_address.h"

#include "address_forms.h"
#include "blocking_call.h"
#include "directory_find.h"
#include "domain.h"
#include "folder_senders.h"
#include "lists.h"
#include "lookup_rules.h"
#include "mime_syntax.h"
#include "naming.h"
#include "registry.h"
#include "send_as.h"
#include "server_addresses.h"

enum alias_owner own_address_alias(const struct config *config, struct bytes user, struct bytes address,
                                   struct arena *a)
{
	struct registry_txn *t = registry_read();
	const enum alias_owner owner = account_alias_owner(t, config, user, address, a);

	registry_end(&t);
	return owner;
}

/* Email/set writes an international domain as A-labels, however the user's address is spelled. */
static bool is_same_sender_domain(struct bytes a, struct bytes b)
{
	struct buffer ascii = { 0 };
	const bool is_same = bytes_equal_nocase(a, b) ||
	                     (bytes_is_ascii(a) != bytes_is_ascii(b) && domain_normalize(a, &ascii, NULL) &&
	                      domain_is_same(b, buffer_bytes(&ascii)));

	buffer_fini(&ascii);
	return is_same;
}

static bool is_same_sender(struct bytes a, struct bytes b)
{
	const size_t x = bytes_rfind(a, '@') + 1, y = bytes_rfind(b, '@') + 1;

	return bytes_equal_nocase(bytes_sub(a, 0, x), bytes_sub(b, 0, y)) &&
	       is_same_sender_domain(bytes_from(a, x), bytes_from(b, y));
}

static bool is_in_senders_list(struct backend *b, struct bytes user, struct bytes address, struct arena *a,
                               struct fault *why)
{
	struct bytes members;

	if (!lists_members(b, user, BYTES_LIT(":senders"), a, &members, why))
		return false;
	while (members.n > 0) {
		if (is_same_sender(mime_take_line(&members, NULL), address))
			return true;
	}
	return false;
}

bool own_address_is_listed(struct backend *b, struct bytes user, struct bytes address, struct arena *a)
{
	struct fault why;

	return is_in_senders_list(b, user, address, a, &why);
}

bool own_address_is_shared(const struct config *config, struct bytes user, struct bytes address, folder_acl_fn *find,
                           void *arg, struct arena *a)
{
	struct address_targets *targets = arena_zalloc(a, sizeof(*targets));
	struct registry_txn *t = registry_read();
	bool is_shared = false;
	struct bytes acl;

	targets->arena = a;
	(void)account_alias_targets(t, config, address, targets);
	registry_end(&t);
	for (size_t i = 0; i < targets->count && !is_shared; i++) {
		if (targets->at[i].kind != TARGET_FOLDER || !find(arg, bytes_of(targets->at[i].value), &acl))
			continue;
		t = registry_read();
		is_shared = folder_has_sender(t, config, acl, user);
		registry_end(&t);
	}
	return is_shared;
}

struct acl_question {
	struct backend *backend;
	struct loop *loop;
	struct arena *arena;
	struct fault *why; /* is set only by a failure */
};

static bool ask_directory_for_acl(struct acl_question *q, struct bytes folder, struct bytes *acl_r)
{
	struct member_directory_request r = { .verb = MEMBER_FIND, .name = folder };

	*acl_r = blocking_call_directory(q->backend, q->loop, &r, q->arena).acl;
	if (directory_find_is_certain(q->backend, &r))
		return r.is_found;
	(void)fault_set(q->why, FAULT_TRANSIENT, "a mailbox and its rights cannot be looked up now");
	return fault_set_cause(q->why, CAUSE_DIRECTORY);
}

static bool find_acl_blocking(void *arg, struct bytes folder, struct bytes *acl_r)
{
	struct acl_question *q = arg;
	struct store_view *v = store_set_view(q->backend->stores, NULL);
	struct mailbox m;
	const bool is_here = v != NULL && store_view_mailbox(v, folder, &m, NULL) == STORE_OK;

	if (is_here)
		*acl_r = arena_copy(q->arena, m.acl);
	store_view_close(&v);
	return is_here || ask_directory_for_acl(q, folder, acl_r);
}

struct bytes own_address_main(const struct backend *b, struct registry_txn *t, struct bytes user, struct arena *a)
{
	return account_main_address(t, b->cfg, user, b->server, a);
}

bool own_address_at_server(const struct backend *b, struct registry_txn *t, struct bytes address, struct arena *a,
                           struct account *account_r)
{
	const struct address parts = address_split(address);

	return !config_is_set(b->cfg, "defaultdomain") && !address_has_domain_records(t) &&
	       address_account(t, b->cfg, parts.local, account_r) &&
	       (account_has_domain(t, b->cfg, account_r, parts.domain, a) ||
	        server_addresses_is_known(b->server_addresses, arena_str(a, parts.domain)));
}

bool own_address_is_same(struct bytes a, struct bytes b)
{
	const struct address x = address_split(a), y = address_split(b);

	return bytes_equal_nocase(x.local, y.local) && is_same_sender_domain(x.domain, y.domain);
}

/* The main address can be another account's if it differs from that in its case, or has a borrowed domain. */
static bool is_address_of_account(struct backend *b, struct bytes user, const char *id, struct bytes address,
                                  struct arena *a)
{
	struct registry_txn *t = registry_read();
	const struct bytes own = own_address_main(b, t, user, a), domain = address_split(address).domain;
	struct account account;
	bool is_own = is_same_sender(address, own);

	if (address_account(t, b->cfg, address, &account))
		is_own = bytes_equal_str(bytes_of(account.id), id) &&
		         (is_same_sender_domain(domain, address_split(own).domain) ||
		          address_domain_is_ours(t, b->cfg, domain));
	registry_end(&t);
	return is_own;
}

/* A copy that is behind may lack a removal. The caller then defers the request, as for an alias that is not known. */
static bool is_address_of_deputy(const struct config *config, const char *id, struct bytes address, bool *is_certain)
{
	struct registry_txn *t = registry_read();
	struct account deputy, owner;
	bool is_allowed = account_by_id(t, bytes_of(id), &deputy) &&
	                  send_as_find_owner(t, config, address, &deputy, &owner);

	if (is_allowed && !registry_is_certain(t, REGISTRY_TO_ADMIT))
		is_allowed = *is_certain = false;
	registry_end(&t);
	return is_allowed;
}

/* A backend without the directory serves requests although its copy may lack an alias that the frontend has. */
static bool knows_all_aliases(void)
{
	struct registry_txn *t = registry_read();
	const bool knows = !accounts_are_kept(t) || registry_is_certain(t, REGISTRY_TO_DESTROY);

	registry_end(&t);
	return knows;
}

struct bytes own_address_form(const struct backend *b, struct bytes address, address_has_inbox_fn *has_inbox, void *arg,
                              struct arena *a)
{
	const struct subaddress_forms forms = address_forms(b->cfg, address, a);
	struct bytes form = address;
	struct registry_txn *t;

	if (forms.count == 1 || !knows_all_aliases())
		return address;
	t = registry_read();
	if (!lookup_rules_may_use_source(b->role, t))
		form = address_registered_form(t, b->cfg, address, a);
	registry_end(&t);
	for (size_t i = 0; !bytes_equal(forms.at[i], form); i++) {
		if (has_inbox(arg, forms.at[i]))
			return forms.at[i];
	}
	return form;
}

static bool has_inbox_blocking(void *arg, struct bytes address)
{
	struct acl_question *q = arg;
	const struct names names = names_of(q->backend->cfg, BYTES_NONE, true);
	struct buffer user = { 0 }, folder = { 0 };
	struct bytes inbox, acl;

	names_recipient(q->backend->cfg, NULL, address, true, &user, &folder);
	inbox = user.n > 0 ? names_inbox_in(q->arena, &names, buffer_bytes(&user)) : BYTES_NONE;
	buffer_fini(&user);
	buffer_fini(&folder);
	if (inbox.n == 0 || inbox.n > NAMES_MAX)
		return false;
	return find_acl_blocking(q, inbox, &acl) || q->why->kind != FAULT_NONE;
}

bool own_address_is_allowed(struct backend *b, struct loop *loop, struct bytes user, const char *id,
                            struct bytes address, struct fault *why)
{
	struct arena a = { 0 };
	struct acl_question q = { .backend = b, .loop = loop, .arena = &a, .why = why };
	bool is_certain = knows_all_aliases();
	struct bytes form;
	bool is_allowed;

	why->kind = FAULT_NONE;
	form = own_address_form(b, address, has_inbox_blocking, &q, &a);
	if (why->kind != FAULT_NONE) {
		arena_fini(&a);
		return false;
	}
	is_allowed = is_address_of_account(b, user, id, form, &a) ||
	             own_address_alias(b->cfg, user, form, &a) == ALIAS_OF_USER ||
	             is_address_of_deputy(b->cfg, id, form, &is_certain) ||
	             is_in_senders_list(b, user, address, &a, why) ||
	             own_address_is_shared(b->cfg, user, form, find_acl_blocking, &q, &a);
	arena_fini(&a);
	if (!is_allowed && naming_disagrees(b->cfg, NULL))
		return fault_set(why, FAULT_TRANSIENT, NAMING_DEFERRAL_TEXT);
	if (is_allowed || is_certain)
		return is_allowed;
	(void)fault_set(why, FAULT_TRANSIENT, "this server's copy of the aliases may be out of date");
	return fault_set_cause(why, CAUSE_DIRECTORY);
}
