/* user_domain.c - without `virtdomains` the INBOX of ann@example.com is user.ann@example^com, and with it
 * example.com!user.ann. The account has the same name in both cases. */
#include "user_domain.h"

#include <stdio.h>

#include "cluster.h"
#include "dkim_material.h"
#include "domain_edit.h"
#include "names.h"
#include "names_escape.h"
#include "registry_remote.h"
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

struct added_domain {
	const struct config *config;
	struct buffer name;
};

static bool give_key_to_domain(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct added_domain *d = arg;

	return domain_check_exists(t, buffer_bytes(&d->name), why) &&
	       dkim_material_provide(t, d->config, buffer_bytes(&d->name), why);
}

void user_report_new_domain(const struct config *config, struct bytes user)
{
	struct added_domain d = { .config = config };
	struct fault why;

	(void)fprintf(stderr, "note: added the domain %.*s for %.*s\n", BYTES_FMT(domain_of_user(config, user)),
	              BYTES_FMT(user));
	if (config_is_set(config, "dkim_signer") && !(domain_normalize(domain_of_user(config, user), &d.name, &why) &&
	                                              registry_remote_once(config, give_key_to_domain, &d, &why)))
		(void)fprintf(stderr, "warning: the domain has no DKIM key (%s); run `roost dkim create`\n", why.what);
	buffer_fini(&d.name);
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
