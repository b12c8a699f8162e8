/* sharing.c - shares are entries of the collection's ACL. */
#include "sharing.h"

#include "account_address.h"
#include "arena_grow.h"
#include "mail_mailbox.h"
#include "principal.h"
#include "registry.h"
#include "user_name.h"

/* An attribute of a guest who has left, with the rights that their groups had. */
#define LEFT_ATTRIBUTE "dav-left"

static bool is_owner_entry(const struct mail_task *t, const struct collection *c, struct bytes identifier)
{
	struct buffer owner = { 0 };
	const bool is_owner = names_owner(&t->user.names, c->mailbox.name, &owner) &&
	                      names_same_user(t->user.server->cfg, buffer_bytes(&owner), identifier);

	buffer_fini(&owner);
	return is_owner;
}

static size_t list_shares(struct mail_task *t, const struct collection *c, struct bytes acl,
                          struct collection_share **list)
{
	size_t count = 0, cap = 0;
	struct bytes identifier;
	acl_rights_t rights;

	*list = NULL;
	while (acl_next(&acl, &identifier, &rights)) {
		if (identifier.p[0] == '-' || (rights & ACL_READ) == 0 || is_owner_entry(t, c, identifier))
			continue;
		*list = arena_grow(&t->arena, *list, count, &cap, sizeof(**list));
		(*list)[count++] = (struct collection_share){ identifier,
			                                      rights & ACL_INSERT ? SHARE_WRITE : SHARE_READ };
	}
	return count;
}

size_t collection_shares(struct mail_task *t, const struct collection *c, struct collection_share **list_r)
{
	return list_shares(t, c, c->mailbox.acl, list_r);
}

/* The id of the user whose address NAME is, also as an alias for them alone; or else of the identifier NAME. */
static struct bytes principal_id_for(struct mail_task *t, struct registry_txn *txn, struct bytes name)
{
	const struct config *config = t->user.server->cfg;
	const struct bytes own_domain = user_name_domain(config, t->user.names.user);
	struct account account;

	if (user_name_is_acl_keyword(name) || account_by_exact_name(txn, name, &account))
		return principal_id_of(txn, config, name);
	if (address_split(name).domain.n == 0)
		return principal_id_of(txn, config,
		                       bytes_of(arena_printf(&t->arena, "%.*s%.*s", BYTES_FMT(name),
		                                             BYTES_FMT(own_domain))));
	return account_at_address(txn, config, name, &t->arena, &account) ? bytes_of(account.id) : BYTES_NONE;
}

bool collection_find_sharee(struct mail_task *t, struct bytes name, struct bytes *identifier_r, struct mail_error *e)
{
	struct registry_txn *txn = registry_read();
	struct principal p;
	const bool is_found = mail_acl_is_identifier(name) &&
	                      principal_find(txn, &t->user, principal_id_for(t, txn, name), &p);
	const bool is_certain = is_found || registry_is_certain(txn, REGISTRY_TO_REFUSE);

	*identifier_r = is_found ? arena_copy(&t->arena, p.identifier) : BYTES_NONE;
	registry_end(&txn);
	if (!is_certain)
		return mail_unavailable(e, CAUSE_DIRECTORY, "this server has not received the list of users yet");
	return is_found ||
	       mail_fail(e, MAIL_CANNOT, "there is no user or group \"%.*s\"", BYTES_FMT(bytes_sub(name, 0, 100)));
}

static bool check_may_share(const struct collection *c, struct mail_error *e)
{
	if ((c->rights & ACL_ADMIN) == 0)
		return mail_fail(e, MAIL_DENIED, "only its owner can share a collection");
	return c->role == COLLECTION_PLAIN ||
	       mail_fail(e, MAIL_CANNOT, "only calendars and address books can be shared");
}

static void replace_entry(struct mail_task *t, struct bytes *acl, struct bytes identifier, acl_rights_t rights)
{
	struct buffer changed = { 0 };

	acl_set_for(&changed, *acl, t->user.server->cfg, identifier, rights);
	*acl = arena_adopt(&t->arena, &changed);
}

static bool apply_share(struct mail_task *t, const struct collection *c, struct collection_share change,
                        struct bytes *acl, struct mail_error *e)
{
	const struct config *config = t->user.server->cfg;
	const bool has_entry = acl_get_for(*acl, config, change.identifier) != 0;
	acl_rights_t rights = change.access == SHARE_WRITE  ? COLLECTION_WRITE
	                      : change.access == SHARE_READ ? COLLECTION_READ
	                                                    : 0;

	if ((rights != 0 || !has_entry) && !collection_find_sharee(t, change.identifier, &change.identifier, e))
		return false;
	if (is_owner_entry(t, c, change.identifier))
		return mail_fail(e, MAIL_CANNOT, "a collection cannot be shared with its owner");
	if (bytes_equal_str(change.identifier, "anyone"))
		rights |= acl_get(*acl, change.identifier) & COLLECTION_FREE_BUSY;
	replace_entry(t, acl, change.identifier, rights);
	return true;
}

bool collection_replace_shares(struct mail_task *t, const struct collection *c, struct bytes entries,
                               const struct operation_id *operation, struct mail_error *e)
{
	struct collection_share *list;
	const size_t count = list_shares(t, c, entries, &list);

	if (count > COLLECTION_MAX_SHARES && count > collection_shares(t, c, &list))
		return mail_fail(e, MAIL_LIMIT, "a collection can be shared with at most %d users and groups",
		                 COLLECTION_MAX_SHARES);
	return collection_set_acl(t, c, entries, operation, e);
}

bool collection_share(struct mail_task *t, const struct collection *c, const struct collection_share *changes,
                      size_t count, const struct operation_id *operation, struct mail_error *e)
{
	struct bytes acl = acl_entries(c->mailbox.acl);

	if (!check_may_share(c, e))
		return false;
	if (count > COLLECTION_MAX_SHARES)
		return mail_fail(e, MAIL_LIMIT, "a request can change at most %d shares", COLLECTION_MAX_SHARES);
	for (size_t i = 0; i < count; i++) {
		if (!apply_share(t, c, changes[i], &acl, e))
			return false;
	}
	return collection_replace_shares(t, c, acl, operation, e);
}

/* The rights that the task's user has only through their groups. */
static acl_rights_t rights_of_groups(struct mail_task *t, const struct collection *c)
{
	struct bytes acl = c->mailbox.acl;

	replace_entry(t, &acl, t->user.names.user, 0);
	replace_entry(t, &acl, BYTES_LIT("anyone"), 0);
	return collection_rights(&t->user.names, c->mailbox.name, acl);
}

static struct bytes mark_of_leaving(struct mail_task *t, const struct collection *c)
{
	return bytes_of(arena_printf(&t->arena, "%llx", (unsigned long long)rights_of_groups(t, c)));
}

static bool has_own_share(const struct mail_task *t, const struct collection *c)
{
	return acl_get_for(c->mailbox.acl, t->user.server->cfg, t->user.names.user) != 0;
}

bool collection_leave(struct mail_task *t, const struct collection *c, const struct operation_id *operation,
                      struct mail_error *e)
{
	const struct bytes user = t->user.names.user;
	const struct attribute_change mark = {
		.user = user, .name = BYTES_LIT(LEFT_ATTRIBUTE), .value = mark_of_leaving(t, c), .is_set = true
	};
	const struct attribute_changes hiding = { .at = &mark, .count = 1 };
	struct bytes acl = acl_entries(c->mailbox.acl);

	if (!has_own_share(t, c))
		return collection_set_attributes(t, c, hiding, operation, e);
	/* The mark has no effect until their own share has ended, so it comes first. */
	if (rights_of_groups(t, c) != 0 && !collection_set_attributes(t, c, hiding, NULL, e))
		return false;
	replace_entry(t, &acl, user, 0);
	return collection_set_acl(t, c, acl, operation, e);
}

bool collection_was_left(struct mail_task *t, const struct collection *c)
{
	struct mail_error e;
	struct bytes mark;

	return !has_own_share(t, c) &&
	       collection_attribute(t, c, t->user.names.user, BYTES_LIT(LEFT_ATTRIBUTE), &mark, &e) && mark.n > 0 &&
	       bytes_equal(mark, mark_of_leaving(t, c));
}
