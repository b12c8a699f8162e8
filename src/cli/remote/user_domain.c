/* user_domain.c - without `virtdomains` the INBOX of ann@example.com is user.ann@example^com, and with it
 * example.com!user.ann. The account has the same name in both cases. */
#include "user_domain.h"

#include "cluster.h"
#include "domain.h"
#include "names.h"
#include "names_escape.h"
#include "policy.h"
#include "user_name.h"

bool user_check_address(struct bytes name, struct fault *why)
{
	const size_t at = bytes_find(name, '@');
	struct buffer domain = { 0 };
	const bool has_valid_domain = at == name.n ||
	                              (at > 0 && domain_normalize(bytes_from(name, at + 1), &domain, NULL));

	buffer_fini(&domain);
	if (!has_valid_domain)
		return fault_set(why, FAULT_CLIENT,
		                 "a user name with '@' must have the form NAME@DOMAIN, such as ann@example.com");
	if (bytes_find(name, '"') < name.n || bytes_find(name, '\\') < name.n ||
	    (!bytes_is_ascii(name) && names_has_substitute(name)))
		return fault_set(
			why, FAULT_CLIENT,
			"a user name must not contain a quotation mark, a backslash or a Unicode noncharacter");
	return bytes_find(name, '+') >= at ||
	       fault_set(why, FAULT_CLIENT,
	                 "a user name must not contain '+', which precedes a folder's name in an address");
}

bool user_check_owner_in_domain(const struct config *config, struct bytes internal, struct fault *why)
{
	const size_t mark = bytes_find(internal, '!');
	struct buffer owner = { 0 };
	size_t offset;
	const struct bytes level = names_owner_level(internal, &offset);
	const bool is_early = bytes_find(level, '@') < level.n;
	const bool is_unicode = mark < internal.n && !bytes_is_ascii(bytes_sub(internal, 0, mark));

	if ((!is_early && !is_unicode) || !user_names_have_domains(config) ||
	    !names_owner(&(struct names){ 0 }, internal, &owner))
		return true;
	(void)fault_set(why, FAULT_CLIENT, "%.*s %s; `roost user rename %.*s %.*s` moves the user into the domain",
	                BYTES_FMT(buffer_bytes(&owner)),
	                is_early ? "was created before `virtdomains` was turned on"
	                         : "is not stored under the ASCII form of the domain",
	                BYTES_FMT(buffer_bytes(&owner)), BYTES_FMT(buffer_bytes(&owner)));
	buffer_fini(&owner);
	return false;
}

bool user_find_inbox(const struct config *config, struct bytes user, struct buffer *to, struct fault *why)
{
	struct names names = names_of(config, user, false);
	struct buffer name = { 0 }, usual = { 0 }, other = { 0 };
	struct cluster_record at_other = { 0 }, at_usual = { 0 };
	bool is_other;
	bool ok = cluster_spell_user(config, user, &name, why);

	names_inbox(&names, buffer_bytes(&name), &usual);
	buffer_clear(&name);
	user_name_canonical(config, user, &name);
	names.virt = !names.virt;
	names_inbox(&names, buffer_bytes(&name), &other);
	ok = ok && (bytes_find(user, '@') == user.n || cluster_look_up(config, buffer_bytes(&other), &at_other, why)) &&
	     (!at_other.exists || cluster_look_up(config, buffer_bytes(&usual), &at_usual, why));
	is_other = ok && at_other.exists && !at_usual.exists;
	if (ok)
		buffer_add(to, buffer_bytes(is_other ? &other : &usual));
	if (is_other && user_check_owner_in_domain(config, buffer_bytes(&other), why))
		(void)fault_set(
			why, FAULT_CLIENT,
			"%.*s is a user of a virtual domain, but `virtdomains` is off in this command's configuration",
			BYTES_FMT(user));
	buffer_fini(&name);
	buffer_fini(&usual);
	buffer_fini(&other);
	return ok && !is_other;
}

bool user_check_reachable(const struct config *config, struct bytes user, struct fault *why)
{
	struct buffer inbox = { 0 };
	const bool ok = bytes_find(user, '@') == user.n || !user_names_have_domains(config) ||
	                user_find_inbox(config, user, &inbox, why);

	buffer_fini(&inbox);
	return ok;
}

/* A user with a reserved name can be renamed or deleted. */
static bool check_old_name(const struct config *config, struct bytes user, struct fault *why)
{
	const struct names names = names_of(config, user, false);

	return user_name_is_acl_keyword(user) || names_check_user(&names, user, why);
}

bool user_job_inbox(const struct config *config, const char *user, bool is_new, struct buffer *to, struct fault *why)
{
	const struct names names = names_of(config, bytes_of(user), false);
	struct buffer name = { 0 };

	if (!is_new)
		return check_old_name(config, bytes_of(user), why) && user_find_inbox(config, bytes_of(user), to, why);
	if (!names_check_new_user(&names, bytes_of(user), why))
		return false;
	if (auth_needs_tickets(config, bytes_of(user)))
		return fault_set(why, FAULT_CLIENT, "%s is a privileged account; choose another name, and add an alias",
		                 user);
	domain_spell_user(config, bytes_of(user), &name);
	names_inbox(&names, buffer_bytes(&name), to);
	buffer_fini(&name);
	return true;
}
