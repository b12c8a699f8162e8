/* acl.c - a walk over "identifier TAB rights TAB" pairs, on which everything else is built. */
#include "acl.h"

#include "acl_match.h"
#include "names.h"
#include "user_name.h"

#define GROUP "group:"

static bool next_acl_entry(struct bytes *acl, struct bytes *identifier_r, struct bytes *letters_r)
{
	*acl = acl_entries(*acl);
	while (acl->n > 0) {
		*identifier_r = bytes_cut(acl, '\t');
		*letters_r = bytes_cut(acl, '\t');
		if (identifier_r->n > 0)
			return true;
	}
	return false;
}

bool acl_next_with(const struct config *config, struct bytes *acl, struct bytes *identifier_r, acl_rights_t *rights_r)
{
	struct bytes letters;

	if (!next_acl_entry(acl, identifier_r, &letters))
		return false;
	*rights_r = acl_rights_stored(config, letters);
	return true;
}

bool acl_next(struct bytes *acl, struct bytes *identifier_r, acl_rights_t *rights_r)
{
	return acl_next_with(NULL, acl, identifier_r, rights_r);
}

static void add_entry(struct buffer *to, struct bytes identifier, acl_rights_t rights)
{
	if (rights == 0)
		return;
	buffer_add(to, identifier);
	buffer_add_u8(to, '\t');
	acl_rights_write(to, rights);
	buffer_add_u8(to, '\t');
}

static void copy_entry(struct buffer *to, struct bytes identifier, struct bytes letters)
{
	buffer_add(to, identifier);
	buffer_add_u8(to, '\t');
	buffer_add(to, letters);
	buffer_add_u8(to, '\t');
}

void acl_write_unambiguous(struct buffer *to, const struct config *config, struct bytes acl, enum acl_origin origin)
{
	struct bytes who, letters;

	while (next_acl_entry(&acl, &who, &letters)) {
		if (acl_rights_are_unambiguous(letters))
			copy_entry(to, who, letters);
		else
			add_entry(to, who,
			          origin == ACL_STORED_HERE ? acl_rights_stored(config, letters)
			                                    : acl_rights_foreign(config, letters, who.p[0] == '-'));
	}
}

static bool is_same(const struct config *config, struct bytes a, struct bytes b)
{
	return config == NULL ? bytes_equal(a, b) : user_name_same(config, a, b);
}

void acl_set_for(struct buffer *to, struct bytes acl, const struct config *config, struct bytes identifier,
                 acl_rights_t rights)
{
	struct bytes who, letters;
	bool is_done = rights == 0;

	acl_write_typed(to, mailbox_type_of(acl), BYTES_NONE);
	while (next_acl_entry(&acl, &who, &letters)) {
		if (!is_same(config, who, identifier)) {
			if (config == NULL && !acl_rights_are_unambiguous(letters))
				copy_entry(to, who, letters); /* only the configuration can tell what it means */
			else
				add_entry(to, who, acl_rights_stored(config, letters));
		} else if (!is_done) {
			add_entry(to, who, rights);
			is_done = true;
		}
	}
	if (!is_done)
		add_entry(to, identifier, rights);
}

void acl_set(struct buffer *to, struct bytes acl, struct bytes identifier, acl_rights_t rights)
{
	acl_set_for(to, acl, NULL, identifier, rights);
}

acl_rights_t acl_get_for(struct bytes acl, const struct config *config, struct bytes identifier)
{
	struct bytes who;
	acl_rights_t rights, all = 0;

	while (acl_next_with(config, &acl, &who, &rights)) {
		if (is_same(config, who, identifier))
			all |= rights;
	}
	return all;
}

acl_rights_t acl_get(struct bytes acl, struct bytes identifier)
{
	return acl_get_for(acl, NULL, identifier);
}

static struct bytes without_minus(struct bytes identifier)
{
	return bytes_from(identifier, identifier.n > 0 && identifier.p[0] == '-');
}

bool acl_is_group(struct bytes identifier)
{
	return bytes_starts(without_minus(identifier), BYTES_LIT(GROUP));
}

bool acl_is_unknown_group(const struct acl_groups *groups, struct bytes identifier)
{
	const struct bytes group = bytes_from(without_minus(identifier), sizeof(GROUP) - 1);

	return acl_is_group(identifier) &&
	       (groups == NULL || (groups->may_exist != NULL && !groups->may_exist(groups->arg, group)));
}

static bool is_in_group(const struct acl_groups *groups, struct bytes group, struct bytes login, bool is_denial)
{
	if (groups == NULL)
		return false;
	return (is_denial && groups->may_have != NULL ? groups->may_have : groups->has)(groups->arg, group, login);
}

/* Whether the entry of WHO, without its '-', is for USER. Either name may be encoded. */
static bool is_for(const struct acl_user *user, struct bytes who, bool is_denial)
{
	struct buffer a = { 0 }, b = { 0 };
	struct bytes login;
	bool is;

	if (bytes_equal(who, user->name) || bytes_equal_str(who, "anyone"))
		return true;
	login = names_decode_user(user->name, &a);
	if (acl_is_group(who))
		is = is_in_group(user->groups, bytes_from(who, sizeof(GROUP) - 1), login, is_denial);
	else
		is = is_same(user->config, names_decode_user(who, &b), login);
	buffer_fini(&a);
	buffer_fini(&b);
	return is;
}

acl_rights_t acl_granted(struct bytes acl, const struct acl_user *user)
{
	acl_rights_t has = 0, lacks = 0, rights;
	struct bytes who;

	while (acl_next_with(user->config, &acl, &who, &rights)) {
		if (!is_for(user, without_minus(who), bytes_starts(who, BYTES_LIT("-"))))
			continue;
		if (who.p[0] == '-')
			lacks |= rights;
		else
			has |= rights;
	}
	return has & ~lacks;
}

acl_rights_t acl_rights_of(struct bytes acl, const struct acl_user *user, bool is_owner)
{
	return mailbox_is_mail(acl) ? (acl_granted(acl, user) & ACL_ALL) | (is_owner ? ACL_OWNER : 0) : 0;
}

bool acl_has_entry_for(struct bytes acl, const struct acl_user *user)
{
	acl_rights_t rights;
	struct bytes who;

	while (acl_next_with(user->config, &acl, &who, &rights)) {
		if (rights == 0 || bytes_starts(who, BYTES_LIT("-")) || bytes_equal_str(who, "anyone"))
			continue;
		if (is_for(user, who, false))
			return true;
	}
	return false;
}

bool acl_groups_matter(const struct config *config, struct bytes acl, acl_rights_t has, acl_rights_t mask)
{
	acl_rights_t rights;
	struct bytes who;

	while (acl_next_with(config, &acl, &who, &rights)) {
		if (acl_is_group(who) && (rights & mask & (who.p[0] == '-' ? has : ~has)) != 0)
			return true;
	}
	return false;
}

bool acl_depends_on_groups(struct bytes acl, const struct acl_user *user, bool is_owner)
{
	const struct acl_user alone = { user->name, user->config, NULL };

	return mailbox_is_mail(acl) &&
	       acl_groups_matter(user->config, acl, acl_rights_of(acl, &alone, is_owner), ACL_ALL);
}

acl_rights_t acl_effective(struct bytes acl, struct bytes user, bool is_owner)
{
	return acl_rights_of(acl, &(struct acl_user){ .name = user }, is_owner);
}

void acl_write_default(struct buffer *to, struct bytes owner)
{
	add_entry(to, owner, ACL_ALL);
}
