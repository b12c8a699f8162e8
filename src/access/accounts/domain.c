/* domain.c - the names and records of domains. */
#include "domain.h"

#include <string.h>

#include "clock.h"
#include "names.h"
#include "strict_accounts.h"
#include "user_name.h"

#define MAX_LABEL 63

static bool is_ascii_domain(struct bytes name)
{
	size_t label = 0;

	for (size_t i = 0; i < name.n; i++) {
		const uint8_t c = name.p[i];

		if (c == '.' ? label == 0 : !ascii_is_alnum(c) && c != '-' && c != '_')
			return false;
		label = c == '.' ? 0 : label + 1;
		if (label > MAX_LABEL)
			return false;
	}
	return label > 0 && name.n <= DOMAIN_MAX_LENGTH;
}

bool domain_normalize(struct bytes domain, struct buffer *to, struct fault *why)
{
	const struct names names = { .virt = true };
	struct buffer address = { 0 };
	struct bytes ascii;
	bool ok;

	buffer_add_u8(&address, '@');
	buffer_add(&address, domain);
	if (bytes_find(domain, '\0') == domain.n)
		names_spell_domain(&names, &address);
	ascii = bytes_from(buffer_bytes(&address), 1);
	ok = is_ascii_domain(ascii);
	if (ok)
		user_name_lower(ascii, to);
	buffer_fini(&address);
	return ok || fault_set(why, FAULT_CLIENT, "that is not a valid domain name, such as example.com");
}

struct bytes domain_of_user(const struct config *config, struct bytes user)
{
	const struct bytes suffix = user_name_domain(config, user);
	const char *fallback = config_string(config, "defaultdomain");

	if (suffix.n > 0)
		return bytes_from(suffix, 1);
	return user_names_have_domains(config) && fallback != NULL ? bytes_of(fallback) : BYTES_NONE;
}

void domain_spell_user(const struct config *config, struct bytes user, struct buffer *to)
{
	const struct names names = { .virt = user_names_have_domains(config) };
	struct buffer ascii = { 0 };

	buffer_add(&ascii, user_name_short(config, user));
	if (bytes_find(user, '\0') == user.n)
		names_spell_domain(&names, &ascii);
	user_name_canonical(config, user_name_short(config, buffer_bytes(&ascii)), to);
	buffer_fini(&ascii);
}

const json_t *domain_find(struct registry_txn *t, struct bytes domain)
{
	struct buffer name = { 0 };
	const json_t *record = NULL;

	if (domain_normalize(domain, &name, NULL))
		record = registry_peek(t, DOMAIN_RECORDS, buffer_bytes(&name));
	buffer_fini(&name);
	return record;
}

bool domain_exists(struct registry_txn *t, struct bytes domain)
{
	return domain_find(t, domain) != NULL;
}

void domain_ensure(struct registry_txn *t, struct bytes domain)
{
	struct buffer name = { 0 };

	if (domain_normalize(domain, &name, NULL) && !domain_exists(t, buffer_bytes(&name)))
		registry_set_number(registry_edit(t, DOMAIN_RECORDS, buffer_bytes(&name)), "created",
		                    (uint64_t)clock_wall_s());
	buffer_fini(&name);
}

bool domain_ensure_for_user(struct registry_txn *t, const struct config *config, struct bytes user)
{
	const struct bytes domain = domain_of_user(config, user);
	const bool is_new = user_name_domain(config, user).n > 0 && !domain_exists(t, domain);

	if (strict_check_domain(t, config, domain, NULL))
		domain_ensure(t, domain);
	return is_new && domain_exists(t, domain);
}

bool domain_has_admin(struct registry_txn *t, const struct config *config, struct bytes user)
{
	const struct bytes suffix = user_name_domain(config, user);
	const json_t *admins = suffix.n == 0 ? NULL : json_object_get(domain_find(t, bytes_from(suffix, 1)), "admins");
	struct account account;

	if (json_array_size(admins) == 0 || !account_by_name(t, config, user, &account))
		return false;
	for (size_t i = 0; i < json_array_size(admins); i++) {
		const char *id = json_string_value(json_array_get(admins, i));

		if (id != NULL && strcmp(id, account.id) == 0)
			return true;
	}
	return false;
}
