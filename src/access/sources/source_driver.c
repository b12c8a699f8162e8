/* source_driver.c - chooses the driver, and applies the rules that all sources share. */
#include "source_driver.h"

#include <stdlib.h>
#include <string.h>

#include "separation.h"
#include "user_name.h"

const struct source_driver *source_driver_of(const struct config *c)
{
	const char *kind = config_string(c, "account_source");

#ifdef HAVE_LDAP
	if (strcmp(kind, "ldap") == 0)
		return &source_ldap;
#endif
	return strcmp(kind, "postgresql") == 0 || strcmp(kind, "mariadb") == 0 ? &source_sql : NULL;
}

bool source_check_config(const struct config *c, struct fault *why)
{
	const struct source_driver *driver = source_driver_of(c);

	if (driver != NULL)
		return has_login_process(c) || driver->check(c, why);
	return strcmp(config_string(c, "account_source"), "none") == 0 ||
	       config_fault(c, "account_source", why, "this program was built without LDAP (libldap)");
}

struct bytes source_user_of(const struct config *c, struct bytes address)
{
	return user_names_have_domains(c) ? user_name_short(c, address)
	                                  : bytes_sub(address, 0, bytes_rfind(address, '@'));
}

static bool is_same_address(const struct config *c, const char *a, struct bytes b)
{
	return a != NULL && bytes_equal_nocase(user_name_short(c, bytes_of(a)), user_name_short(c, b));
}

static bool is_own_address(const struct config *c, const struct source_entry *e, struct bytes asked, const char *target)
{
	bool is_own = is_same_address(c, target, asked) || is_same_address(c, e->name, bytes_of(target));

	for (size_t i = 0; !is_own && e->name != NULL && i < e->addresses.count; i++)
		is_own = is_same_address(c, e->addresses.at[i], bytes_of(target));
	return is_own;
}

/* Remove the targets that lead back to the entry. Returns whether its user keeps the mail. */
static bool remove_own_targets(const struct config *c, struct source_entry *e, struct bytes asked)
{
	const size_t before = e->targets.count;

	e->targets.count = 0;
	for (size_t i = 0; i < before; i++) {
		if (is_own_address(c, e, asked, e->targets.at[i]))
			free(e->targets.at[i]);
		else
			e->targets.at[e->targets.count++] = e->targets.at[i];
	}
	return before == 0 || e->targets.count < before;
}

/* A user's name is an address even if the source does not list it as one. */
static bool fetch_address(const struct config *c, void *connection, struct bytes address, struct source_entry *e,
                          struct fault *why)
{
	const struct source_driver *driver = source_driver_of(c);
	const bool is_catch_all = bytes_starts(address, BYTES_LIT("@"));

	if (!driver->find_address(connection, address, e, why))
		return false;
	if (e->name == NULL) {
		struct source_list targets;
		bool ok;

		if (!remove_own_targets(c, e, address) || is_catch_all)
			return true;
		targets = e->targets;
		e->targets = (struct source_list){ 0 };
		source_entry_fini(e);
		ok = driver->find_user(connection, source_user_of(c, address), BYTES_NONE, e, why);
		e->only_forwards = !remove_own_targets(c, e, address);
		for (size_t i = 0; ok && i < targets.count; i++)
			ok = is_own_address(c, e, address, targets.at[i]) ||
			     source_list_add(&e->targets, bytes_of(targets.at[i]), why);
		source_list_fini(&targets);
		return ok;
	}
	e->only_forwards = !remove_own_targets(c, e, address);
	return true;
}

bool source_fetch(const struct config *c, void *connection, const struct source_query *q, struct source_entry *e,
                  struct fault *why)
{
	const struct source_driver *driver = source_driver_of(c);

	/* A server would reject such a name with an error, which must not look like a broken query. */
	if (!source_is_name(q->name))
		return true;
	switch (q->subject) {
	case SOURCE_ABOUT_USER:
		return driver->find_user(connection, user_name_short(c, q->name), q->password, e, why);
	case SOURCE_ABOUT_ADDRESS:
		return fetch_address(c, connection, q->name, e, why);
	case SOURCE_ABOUT_DOMAIN:
		break;
	}
	return driver->find_domain == NULL || driver->find_domain(connection, q->name, e, why);
}
