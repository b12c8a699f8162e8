/* strict_accounts.c - checks that a new name is an address in one of the site's domains, which every MTA reads alike.
 */
#include "strict_accounts.h"

#include "address.h"
#include "domain.h"
#include "registry.h"

bool strict_accounts(const struct config *config)
{
	return config_switch(config, "strict_accounts");
}

static bool is_plain_local_part(struct bytes local)
{
	for (size_t i = 0; i < local.n; i++) {
		const uint8_t c = local.p[i];
		const bool is_joint = c == '-' || c == '\'' || (c == '.' && i > 0 && local.p[i - 1] != '.');

		if (!ascii_is_alnum(c) && c != '_' && !(is_joint && i > 0 && i + 1 < local.n))
			return false;
	}
	return local.n > 0 && local.n <= STRICT_MAX_LOCAL_PART;
}

bool strict_check_plain(const struct config *config, struct bytes name, struct fault *why)
{
	return !strict_accounts(config) || is_plain_local_part(bytes_sub(name, 0, bytes_rfind(name, '@'))) ||
	       fault_set(why, FAULT_CLIENT,
	                 "the name must be a plain address such as ann.lee, with up to %d ASCII letters, digits and "
	                 "underscores, and inner dots, hyphens or apostrophes",
	                 STRICT_MAX_LOCAL_PART);
}

bool strict_check_domain(struct registry_txn *t, const struct config *config, struct bytes domain, struct fault *why)
{
	struct buffer name = { 0 };
	bool ok;

	if (!strict_accounts(config) || domain.n == 0 || address_domain_is_ours(t, config, domain))
		return true;
	ok = domain_normalize(domain, &name, why) &&
	     fault_set(why, FAULT_CLIENT,
	               "%.*s is not one of the site's domains; if the site is to receive all of its mail, add it with "
	               "`roost domain create`",
	               BYTES_FMT(buffer_bytes(&name)));
	buffer_fini(&name);
	return ok;
}

bool strict_check_name(struct registry_txn *t, const struct config *config, struct bytes name, struct fault *why)
{
	return strict_check_plain(config, name, why) && strict_check_domain(t, config, address_split(name).domain, why);
}

bool strict_check_owner(const struct config *config, struct bytes user, struct fault *why)
{
	struct registry_txn *t;
	struct account account;
	bool ok;

	if (!strict_accounts(config))
		return true;
	t = registry_read();
	ok = account_by_name(t, config, user, &account) || strict_check_name(t, config, user, why);
	registry_end(&t);
	return ok;
}
