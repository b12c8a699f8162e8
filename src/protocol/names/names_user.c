/* names_user.c - which user names are good for mailboxes: those that lead to an INBOX of their own, and back; and what
 * rights a user has, and which names of his folders Cyrus keeps for itself. */
#include "names.h"
#include "user_name.h"
#include "utf8.h"

/* The longest prefix of an INBOX, and room for a folder's name below it. */
#define ROOM 80

static bool has_domain_of(const struct names *n, struct bytes user, struct bytes domain)
{
	size_t at = bytes_rfind(user, '@');

	return n->virt && at < user.n && bytes_equal_nocase(bytes_from(user, at + 1), domain);
}

/* Whether the INBOX of USER is USER's alone. The case of a domain does not matter, and the default one may be left out.
 */
static bool leads_back(const struct names *n, struct bytes user)
{
	struct buffer inbox = { 0 }, owner = { 0 };
	size_t at = n->virt ? bytes_rfind(user, '@') : user.n;
	struct bytes local = bytes_sub(user, 0, at), found;
	bool is_same;

	names_inbox(n, user, &inbox);
	is_same = names_is_user_root(buffer_bytes(&inbox)) && names_owner(n, buffer_bytes(&inbox), &owner) &&
	          names_is_inbox(n, buffer_bytes(&inbox), buffer_bytes(&owner));
	found = buffer_bytes(&owner);
	if (is_same && at < user.n && n->default_domain != NULL && has_domain_of(n, user, bytes_of(n->default_domain)))
		is_same = bytes_equal(found, local);
	else if (is_same)
		is_same = found.n == user.n && bytes_equal(bytes_sub(found, 0, at), local) &&
		          bytes_equal_nocase(bytes_from(found, at), bytes_from(user, at));
	buffer_fini(&inbox);
	buffer_fini(&owner);
	return is_same;
}

bool names_check_user(const struct names *n, struct bytes user, struct fault *why)
{
	if (user.n == 0 || user.n > NAMES_MAX - ROOM)
		return fault_set(why, FAULT_CLIENT, "a user name must be 1 to %d bytes long", NAMES_MAX - ROOM);
	for (size_t i = 0; i < user.n;) {
		uint8_t c = user.p[i];
		size_t size = utf8_valid(bytes_from(user, i));

		if (size == 0)
			return fault_set(why, FAULT_CLIENT, "the user's name is not UTF-8");
		if (c < ' ' || c == 0x7f)
			return fault_set(why, FAULT_CLIENT, "the user's name holds a control character");
		if (c == '^' || c == '!' || c == '/' || c == '%' || c == '*')
			return fault_set(
				why, FAULT_CLIENT,
				"a user name must not contain '%c', which has a special meaning in mailbox names", c);
		i += size;
	}
	if (user_name_is_acl_keyword(user))
		return fault_set(why, FAULT_CLIENT, "the user's name means something else in lists of rights");
	return leads_back(n, user) ||
	       fault_set(why, FAULT_CLIENT, "the INBOX of this user's name would be another user's");
}

bool names_check_new_user(const struct names *n, struct bytes user, struct fault *why)
{
	return names_check_user(n, user, why) && user_name_check_unreserved(n->config, user, why);
}

bool names_check_new_owner(const struct names *n, struct bytes internal, struct fault *why)
{
	struct buffer owner = { 0 };
	const bool ok = !names_owner(n, internal, &owner) ||
	                user_name_check_unreserved(n->config, buffer_bytes(&owner), why);

	buffer_fini(&owner);
	return ok;
}

struct bytes names_cut_domain(const struct names *n, struct bytes *external)
{
	const size_t at = n->virt ? bytes_rfind(*external, '@') : external->n;
	const struct bytes domain = bytes_from(*external, at + 1);

	external->n = at;
	return bytes_equal_nocase(domain, bytes_of(n->default_domain)) ? BYTES_NONE : domain;
}

void names_allow_domain_admin(struct names *n)
{
	n->is_domain_admin = !n->is_admin && user_name_domain(n->config, n->user).n > 0 &&
	                     user_name_is_listed(n->config, "admins", n->user);
	n->alt = n->alt && !n->is_domain_admin;
}

void names_keep_user_names(struct names *n)
{
	n->keeps_user_names = true;
	n->alt = !n->is_admin && config_switch(n->config, "altnamespace");
}

bool names_use_domain_admin_form(const struct names *n)
{
	return n->is_domain_admin && !n->keeps_user_names;
}

static bool manages_owner_of(const struct names *n, struct bytes internal)
{
	struct buffer owner = { 0 }, login = { 0 };
	const bool manages = n->manages == NULL || names_is_owner(n, internal, n->user) ||
	                     !names_owner(n, internal, &owner) ||
	                     n->manages(n->config, n->user, names_decode_user(buffer_bytes(&owner), &login));

	buffer_fini(&owner);
	buffer_fini(&login);
	return manages;
}

bool names_administers(const struct names *n, struct bytes internal)
{
	return n->is_admin ||
	       (n->is_domain_admin && names_is_in_own_domain(n, internal) && manages_owner_of(n, internal));
}

bool names_administers_user(const struct names *n, struct bytes inbox)
{
	return names_is_user_root(inbox) && names_administers(n, inbox) &&
	       (n->is_admin || !names_is_inbox(n, inbox, n->user));
}

acl_rights_t names_rights(const struct names *n, struct bytes internal, struct bytes acl)
{
	const struct acl_user user = { n->user, n->config, n->source == NULL ? NULL : n->source->groups };

	if (names_administers(n, internal))
		return mailbox_is_mail(acl) || names_is_deleted(internal, NULL, NULL)
		               ? ACL_ALL
		               : ACL_CREATE | ACL_DELETE_MAILBOX | ACL_ADMIN;
	if (names_is_deleted(internal, NULL, NULL))
		return 0;
	return acl_rights_of(acl, &user, names_is_owner(n, internal, n->user));
}

enum mailbox_type names_type_at_cyrus(struct bytes internal)
{
	static const struct {
		const char *level;
		enum mailbox_type type;
	} reserved[] = {
		{ "#addressbooks", MAILBOX_ADDRESSBOOK },
		{ "#calendars", MAILBOX_CALENDAR },
		{ "#drive", MAILBOX_COLLECTION },
		{ "#jmap", MAILBOX_COLLECTION },
		{ "#jmapnotification", MAILBOX_JMAP_NOTIFICATIONS },
		{ "#jmappushsubscription", MAILBOX_JMAP_PUSH },
		{ "#jmapsubmission", MAILBOX_JMAP_SUBMISSIONS },
		{ "#notifications", MAILBOX_COLLECTION },
		{ "#sieve", MAILBOX_SIEVE },
	};
	struct bytes owner, level;
	size_t start;

	if (bytes_find(internal, '#') == internal.n)
		return MAILBOX_MAIL;
	(void)names_is_deleted(internal, &internal, NULL);
	owner = names_owner_level(internal, &start);
	if (owner.n > 0)
		start += owner.n + 1;
	else if (bytes_find(internal, '!') < internal.n)
		start = bytes_find(internal, '!') + 1;
	level = bytes_from(internal, start);
	level = bytes_sub(level, 0, bytes_find(level, '.'));
	for (size_t i = 0; i < sizeof(reserved) / sizeof(reserved[0]); i++) {
		if (bytes_equal_str(level, reserved[i].level))
			return reserved[i].type;
	}
	return MAILBOX_MAIL;
}
