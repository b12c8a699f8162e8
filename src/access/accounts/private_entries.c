/* private_entries.c - finds and changes a user's record of private entries. */
#include "private_entries.h"

#include <string.h>

#include "base64.h"
#include "user_name.h"

#define ENTRY_OVERHEAD 8 /* covers JSON's punctuation */

static struct bytes name_of_admin(struct registry_txn *t, const struct config *config, struct bytes user)
{
	struct buffer name = { 0 };
	const char *kept;

	if (!user_name_is_listed(config, "admins", user))
		return BYTES_NONE;
	buffer_add_str(&name, "admin:");
	user_name_canonical(config, user_name_short(config, user), &name);
	kept = registry_copy(t, buffer_bytes(&name));
	buffer_fini(&name);
	return bytes_of(kept);
}

struct bytes private_entries_name(struct registry_txn *t, const struct config *config, struct bytes user)
{
	const struct bytes admin = name_of_admin(t, config, user);
	struct account account;

	/* An administrator who gets an account later keeps their entries. */
	if (admin.n > 0 && registry_peek(t, PRIVATE_RECORDS, admin) != NULL)
		return admin;
	return account_by_name(t, config, user, &account) ? bytes_of(account.id) : admin;
}

struct bytes private_entries_claim(struct registry_txn *t, const struct config *config, struct bytes user,
                                   struct fault *why)
{
	const struct bytes name = private_entries_name(t, config, user);
	struct account account;

	if (name.n > 0 || !account_check_name_free(t, config, user, why))
		return name;
	account_create(t, user_name_short(config, user), &account);
	registry_set_number(account_edit(t, &account), "created", 0); /* the user has existed for longer */
	return bytes_of(account.id);
}

const json_t *private_entries_get(struct registry_txn *t, struct bytes name)
{
	return name.n > 0 ? json_object_get(registry_get(t, PRIVATE_RECORDS, name), "entries") : NULL;
}

json_t *private_entries_edit(struct registry_txn *t, struct bytes name)
{
	json_t *record = registry_edit(t, PRIVATE_RECORDS, name);

	if (!json_is_object(json_object_get(record, "entries")))
		(void)json_object_set_new(record, "entries", json_object());
	return json_object_get(record, "entries");
}

bool private_entries_value(const json_t *entries, struct bytes entry, struct buffer *to)
{
	const char *text = json_string_value(json_object_getn(entries, (const char *)entry.p, entry.n));

	return text != NULL && base64_decode(to, bytes_of(text));
}

void private_entries_set(json_t *entries, struct bytes entry, struct bytes value)
{
	struct buffer text = { 0 };

	if (value.p == NULL) {
		(void)json_object_deln(entries, (const char *)entry.p, entry.n);
		return;
	}
	base64_encode(&text, value);
	buffer_add_u8(&text, '\0');
	(void)json_object_setn_new(entries, (const char *)entry.p, entry.n, json_string((const char *)text.p));
	buffer_fini(&text);
}

size_t private_entry_size(size_t name, size_t value)
{
	return ENTRY_OVERHEAD + name + value;
}

size_t private_entries_size(const json_t *entries)
{
	const char *name;
	json_t *text;
	size_t size = 0;

	json_object_foreach((json_t *)(uintptr_t)entries, name, text)
	{
		size += private_entry_size(strlen(name), json_string_length(text) / 4 * 3);
	}
	return size;
}
