/* private_entries.c - finds and changes a user's record of private entries. */
#include "private_entries.h"

#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "base64.h"
#include "registry.h"
#include "user_name.h"

#define ENTRY_OVERHEAD 8    /* covers JSON's punctuation */
#define EXTRAS_PER_SWEEP 10 /* each has at most 8 parts */

const struct site_table private_extras = { PRIVATE_RECORDS, NULL };

static struct bytes name_of_admin(struct registry_txn *t, const struct config *config, struct bytes user)
{
	struct buffer name = { 0 };

	if (!user_name_is_listed(config, "admins", user))
		return BYTES_NONE;
	buffer_add_str(&name, "admin:");
	user_name_canonical(config, user_name_short(config, user), &name);
	return bytes_of(registry_adopt(t, &name));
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

	if (name.n > 0 || !account_check_new(t, config, user, why))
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

	json_object_foreach ((json_t *)(uintptr_t)entries, name, text) {
		size += private_entry_size(strlen(name), json_string_length(text) / 4 * 3);
	}
	return size;
}

/* ---- extra entries ---- */

struct bytes private_extra_name(struct registry_txn *t, struct bytes name, struct bytes entry)
{
	struct buffer text = { 0 };

	buffer_add(&text, name);
	buffer_add(&text, entry);
	return bytes_of(registry_adopt(t, &text));
}

bool private_extra_change(struct registry_txn *t, struct bytes name, struct bytes entry, struct bytes value)
{
	const struct bytes extra = private_extra_name(t, name, entry);
	const json_t *stored = registry_peek(t, private_extras.kind, extra);
	json_t *record;
	uint64_t bytes;

	if (stored == NULL)
		return false;
	record = registry_edit(t, PRIVATE_RECORDS, name);
	bytes = json_get_number(record, "extra_bytes") - private_entry_size(entry.n, json_get_number(stored, "size"));
	if (value.p != NULL) {
		(void)site_table_put(t, &private_extras, extra, value, "");
		bytes += private_entry_size(entry.n, value.n);
	} else {
		site_table_remove(t, &private_extras, extra);
		registry_set_number(record, "extra_count", json_get_number(record, "extra_count") - 1);
	}
	registry_set_number(record, "extra_bytes", bytes);
	return true;
}

struct extras_sweep {
	struct registry_txn *t;
	char *name;
	size_t count;
};

static bool remove_extra(void *arg, struct bytes extra, const json_t *record)
{
	struct extras_sweep *s = arg;

	(void)record;
	site_table_remove(s->t, &private_extras, extra);
	return ++s->count < EXTRAS_PER_SWEEP;
}

static bool remove_extras(void *arg, struct registry_txn *t, struct fault *why)
{
	struct extras_sweep *s = arg;
	const struct bytes name = bytes_of(s->name);

	(void)why;
	s->t = t;
	s->count = 0;
	if (registry_get(t, PRIVATE_RECORDS, name) == NULL)
		registry_list(t, private_extras.kind, private_extra_name(t, name, BYTES_LIT("/")), BYTES_NONE,
		              remove_extra, s);
	return true;
}

static void extras_removed(void *arg, const struct fault *why)
{
	struct extras_sweep *s = arg;

	if (why == NULL && s->count == EXTRAS_PER_SWEEP) {
		registry_update(remove_extras, extras_removed, s);
		return;
	}
	free(s->name);
	free(s);
}

void private_extras_sweep(struct bytes name)
{
	struct registry_txn *t = registry_read();
	const bool is_gone = bytes_find(name, '/') == name.n && registry_peek(t, PRIVATE_RECORDS, name) == NULL;
	struct extras_sweep *s;

	registry_end(&t);
	if (!is_gone)
		return;
	s = must_calloc(1, sizeof(*s));
	s->name = bytes_to_str(name);
	registry_update(remove_extras, extras_removed, s);
}
