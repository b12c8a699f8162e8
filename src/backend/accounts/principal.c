/* principal.c - finds principals in the registry. */
#include "principal.h"

#include <string.h>

#include "group.h"
#include "json_values.h"
#include "mail_mailbox.h"
#include "map.h"
#include "registry.h"
#include "user_name.h"

struct bytes principal_id_of(struct registry_txn *t, const struct config *config, struct bytes identifier)
{
	struct buffer id = { 0 }, scratch = { 0 };
	struct account account;
	const char *kept;

	if (!user_name_is_acl_keyword(identifier) &&
	    account_by_name(t, config, names_decode_user(identifier, &scratch), &account)) {
		buffer_add_str(&id, account.id);
	} else if (identifier.n <= PRINCIPAL_MAX_NAMED_IDENTIFIER) {
		buffer_clear(&scratch);
		user_name_canonical(config, user_name_short(config, identifier), &scratch);
		principal_add_named_id(&id, buffer_bytes(&scratch));
	}
	kept = registry_copy(t, buffer_bytes(&id));
	buffer_fini(&id);
	buffer_fini(&scratch);
	return bytes_of(kept);
}

bool principal_is_user(struct bytes id)
{
	return id.n == ACCOUNT_ID_LENGTH && id.p[0] != 'N';
}

static bool find_user_principal(struct registry_txn *t, const struct mail_user *u, struct principal *p)
{
	struct account account;

	return account_by_id(t, p->id, &account) && principal_of_account(u->server->cfg, u->names.user, &account, p);
}

static bool find_group_principal(struct registry_txn *t, const struct mail_user *u, struct principal *p)
{
	const struct bytes hex = bytes_from(p->id, 1);
	uint8_t identifier[PRINCIPAL_MAX_NAMED_IDENTIFIER];

	if (hex.n / 2 > sizeof(identifier) || !bytes_read_hex(hex, identifier, hex.n / 2) ||
	    !mail_acl_is_identifier(bytes_make(identifier, hex.n / 2)))
		return false;
	p->name = p->identifier = bytes_of(registry_copy(t, bytes_make(identifier, hex.n / 2)));
	p->is_group = true;
	if (!bytes_equal(principal_id_of(t, u->server->cfg, p->identifier), p->id))
		return false;
	if (!bytes_starts(p->identifier, BYTES_LIT(PRINCIPAL_GROUP_PREFIX)))
		return bytes_equal_str(p->identifier, "anyone");
	p->name = bytes_from(p->identifier, strlen(PRINCIPAL_GROUP_PREFIX));
	return p->name.n > 0 && principal_is_in_domain_of(u->server->cfg, u->names.user, p->name) &&
	       !acl_is_unknown_group(u->server->names.groups, p->identifier);
}

bool principal_find(struct registry_txn *t, const struct mail_user *u, struct bytes id, struct principal *p)
{
	if (!jmap_is_id(id))
		return false;
	*p = (struct principal){ .id = bytes_of(registry_copy(t, id)) };
	return principal_is_user(id) ? find_user_principal(t, u, p) : find_group_principal(t, u, p);
}

const char *principal_type(const struct principal *p)
{
	return p->is_group ? "group" : p->is_room ? "location" : "individual";
}

/* Whether TEXT can stand in an addr-spec without quotes. */
static bool is_plain_address(struct bytes text)
{
	for (size_t i = 0; i < text.n; i++) {
		if (text.p[i] > '~' || strchr(" \"(),:;<>[\\]", text.p[i]) != NULL)
			return false;
		if (text.p[i] == '.' && (i == 0 || i + 1 == text.n || text.p[i + 1] == '.' || text.p[i + 1] == '@'))
			return false;
	}
	return bytes_find(text, '@') == bytes_rfind(text, '@');
}

bool principal_email(const struct config *config, const struct principal *p, struct buffer *to)
{
	const char *domain = config_string(config, "defaultdomain");
	const bool has_domain = bytes_find(p->identifier, '@') < p->identifier.n;

	if (p->is_group || (!has_domain && domain == NULL) || !is_plain_address(p->identifier))
		return false;
	buffer_add(to, p->identifier);
	if (!has_domain)
		buffer_addf(to, "@%s", domain);
	return true;
}

bool principals_hash(const struct mail_user *u, uint64_t *hash_r)
{
	struct registry_txn *t = registry_read();
	bool ok;

	*hash_r = principals_digest(t, u->server->cfg, u->names.user);
	ok = registry_is_certain(t, REGISTRY_TO_READ);
	registry_end(&t);
	return ok;
}
