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

bool domain_is_same(struct bytes name, struct bytes domain)
{
	struct buffer own = { 0 };
	const bool is_same = domain_normalize(name, &own, NULL) && bytes_equal(buffer_bytes(&own), domain);

	buffer_fini(&own);
	return is_same;
}

static struct bytes text_after_at(struct bytes name)
{
	return bytes_from(name, bytes_rfind(name, '@') + 1);
}

bool domain_has_name(struct bytes domain, struct bytes name)
{
	return domain_is_same(text_after_at(name), domain);
}

bool domain_has_mailbox(struct bytes domain, struct bytes mailbox)
{
	const size_t end = bytes_find(mailbox, '!');

	/* "MOVING.example.com!" would be read as the domain moving.example.com. */
	if (names_is_moving(mailbox) || names_is_deleted(mailbox, NULL, NULL))
		return false;
	return end < mailbox.n && domain_is_same(bytes_sub(mailbox, 0, end), domain);
}

struct bytes domain_in_name(struct registry_txn *t, struct bytes name)
{
	struct buffer domain = { 0 };

	if (text_after_at(name).n == 0 || !domain_normalize(text_after_at(name), &domain, NULL))
		return BYTES_NONE;
	return bytes_of(registry_adopt(t, &domain));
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

static void create_domain_record(struct registry_txn *t, struct bytes domain)
{
	json_t *record = registry_edit(t, DOMAIN_RECORDS, domain);
	char id[ACCOUNT_ID_LENGTH + 1];

	registry_set_number(record, "created", (uint64_t)clock_wall_s());
	if (registry_version(t, DOMAIN_RECORDS, domain) != 0) {
		account_new_id(id);
		registry_set_text(record, "id", bytes_of(id));
		/* This is change_last(), without taking one of the update's keys. */
		registry_set_number(record, "after_change",
		                    json_get_number(registry_peek(t, SITE_RECORDS, BYTES_LIT(SITE_CHANGES_RECORD)),
		                                    "last"));
	}
}

void domain_ensure(struct registry_txn *t, struct bytes domain)
{
	struct buffer name = { 0 };

	if (domain_normalize(domain, &name, NULL) && !domain_exists(t, buffer_bytes(&name)) &&
	    registry_get(t, DOMAIN_RECORDS, buffer_bytes(&name)) == NULL)
		create_domain_record(t, buffer_bytes(&name));
	buffer_fini(&name);
}

const char *domain_id(struct registry_txn *t, struct bytes domain)
{
	const char *id = json_get_text(domain_find(t, domain), "id");
	struct buffer name = { 0 };

	if (id[0] != '\0')
		return id;
	buffer_add_u8(&name, '@');
	(void)domain_normalize(domain, &name, NULL);
	return registry_adopt(t, &name);
}

bool domain_ensure_for_user(struct registry_txn *t, const struct config *config, struct bytes user)
{
	const struct bytes domain = domain_of_user(config, user);
	const bool is_new = user_name_domain(config, user).n > 0 && !domain_exists(t, domain);

	if (strict_check_domain(t, config, domain, NULL))
		domain_ensure(t, domain);
	return is_new && domain_exists(t, domain);
}

enum domain_state domain_state_of(const json_t *record)
{
	if (json_get_flag(record, "deleting"))
		return DOMAIN_DELETING;
	return json_get_flag(record, "suspended") ? DOMAIN_SUSPENDED : DOMAIN_ACTIVE;
}

const char *domain_state_name(enum domain_state state)
{
	static const char *const names[] = {
		[DOMAIN_ACTIVE] = "active", [DOMAIN_SUSPENDED] = "suspended", [DOMAIN_DELETING] = "deleting"
	};

	return names[state];
}

void domain_set_state(json_t *record, enum domain_state state)
{
	if (domain_state_of(record) == DOMAIN_ACTIVE && state != DOMAIN_ACTIVE)
		registry_set_number(record, "suspensions", json_get_number(record, "suspensions") + 1);
	registry_set_flag(record, "suspended", state != DOMAIN_ACTIVE);
	registry_set_flag(record, "deleting", state == DOMAIN_DELETING);
}

static const json_t *find_domain_of_name(struct registry_txn *t, struct bytes name)
{
	return text_after_at(name).n > 0 ? domain_find(t, text_after_at(name)) : NULL;
}

bool domain_check_active(struct registry_txn *t, struct bytes user, struct fault *why)
{
	return domain_state_of(find_domain_of_name(t, user)) == DOMAIN_ACTIVE ||
	       fault_set(why, FAULT_CLIENT, "the domain is suspended; `roost domain resume` allows its logins");
}

uint64_t domain_suspensions(struct registry_txn *t, struct bytes user)
{
	return json_get_number(find_domain_of_name(t, user), "suspensions");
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
