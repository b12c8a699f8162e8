/* site_table.c - the parts of a value are written before its record, so a reader sees the old value or the new one. */
#include "site_table.h"

#include <stdatomic.h>
#include <stdio.h>

#include "base64.h"
#include "registry.h"
#include "user_name.h"

const struct site_table site_scripts = { SCRIPT_RECORDS, SITE_SCRIPTS_RECORD };
const struct site_table site_metadata = { METADATA_RECORDS, SITE_METADATA_RECORD };

const json_t *site_table_head(struct registry_txn *t, const struct site_table *table)
{
	return registry_get(t, SITE_RECORDS, bytes_of(table->head));
}

json_t *site_table_edit_head(struct registry_txn *t, const struct site_table *table)
{
	return registry_edit(t, SITE_RECORDS, bytes_of(table->head));
}

static struct bytes part_name(struct registry_txn *t, const char *id, size_t number)
{
	char name[ACCOUNT_ID_LENGTH + 24];

	(void)snprintf(name, sizeof(name), "%s/%zu", id, number);
	return bytes_of(registry_copy(t, bytes_of(name)));
}

static bool read_data(const json_t *record, struct buffer *to)
{
	return record != NULL && base64_decode(to, bytes_of(json_get_text(record, "data")));
}

static void write_data(json_t *record, struct bytes data)
{
	struct buffer text = { 0 };

	base64_encode(&text, data);
	registry_set_text(record, "data", buffer_bytes(&text));
	buffer_fini(&text);
}

enum site_lookup site_table_get(struct registry_txn *t, const struct site_table *table, struct bytes name,
                                struct buffer *to)
{
	const json_t *record = registry_peek(t, table->kind, name);
	bool ok = read_data(record, to);

	if (record == NULL)
		return registry_has_failed(t, NULL) ? SITE_UNREADABLE : SITE_MISSING;
	for (size_t i = 0; ok && i < json_get_number(record, "parts"); i++)
		ok = read_data(registry_peek(t, PART_RECORDS, part_name(t, json_get_text(record, "id"), i)), to);
	return ok ? SITE_FOUND : SITE_UNREADABLE;
}

bool site_table_has(struct registry_txn *t, const struct site_table *table, struct bytes name)
{
	return registry_get(t, table->kind, name) != NULL;
}

static void change_count(struct registry_txn *t, const struct site_table *table, bool is_added)
{
	json_t *head = table->head != NULL ? site_table_edit_head(t, table) : NULL;
	const uint64_t count = json_get_number(head, "count");

	if (head != NULL)
		registry_set_number(head, "count", is_added ? count + 1 : count - (count > 0));
}

static void remove_parts(struct registry_txn *t, const json_t *record)
{
	for (size_t i = 0; i < json_get_number(record, "parts"); i++)
		registry_remove(t, PART_RECORDS, part_name(t, json_get_text(record, "id"), i));
}

bool site_table_put(struct registry_txn *t, const struct site_table *table, struct bytes name, struct bytes value,
                    const char *id)
{
	const size_t parts = value.n > SITE_PART_SIZE ? (value.n + SITE_PART_SIZE - 1) / SITE_PART_SIZE : 0;
	json_t *record;

	for (size_t i = 0; i < parts; i++) {
		if (registry_version(t, PART_RECORDS, part_name(t, id, i)) == 0) {
			write_data(registry_edit(t, PART_RECORDS, part_name(t, id, i)),
			           bytes_sub(value, i * SITE_PART_SIZE, SITE_PART_SIZE));
			return false;
		}
	}
	if (!site_table_has(t, table, name))
		change_count(t, table, true);
	record = registry_edit(t, table->kind, name);
	if (!bytes_equal_str(bytes_of(id), json_get_text(record, "id")))
		remove_parts(t, record);
	write_data(record, parts == 0 ? value : BYTES_NONE);
	registry_set_text(record, "id", parts == 0 ? BYTES_NONE : bytes_of(id));
	registry_set_number(record, "parts", parts);
	(void)json_object_set_new(record, "size", json_integer((json_int_t)value.n));
	return true;
}

void site_table_remove(struct registry_txn *t, const struct site_table *table, struct bytes name)
{
	if (!site_table_has(t, table, name))
		return;
	remove_parts(t, registry_get(t, table->kind, name));
	registry_remove(t, table->kind, name);
	change_count(t, table, false);
}

void site_table_rename(struct registry_txn *t, const struct site_table *table, struct bytes from, struct bytes to)
{
	(void)json_object_update(registry_edit(t, table->kind, to), registry_edit(t, table->kind, from));
	registry_remove(t, table->kind, from);
}

bool site_metadata_is_migrated(void)
{
	static atomic_bool is_migrated; /* it never becomes false again */
	struct registry_txn *t;

	if (is_migrated)
		return true;
	t = registry_read();
	if (json_get_flag(site_table_head(t, &site_metadata), "migrated"))
		is_migrated = true;
	registry_end(&t);
	return is_migrated;
}

static const char *server_key(struct registry_txn *t, const char *server)
{
	return (const char *)registry_lower(t, bytes_of(server)).p;
}

bool site_scripts_are_migrated(struct registry_txn *t, const char *server)
{
	return json_get_flag(json_object_get(site_table_head(t, &site_scripts), "migrated"), server_key(t, server));
}

void site_scripts_set_migrated(struct registry_txn *t, const char *server)
{
	json_t *head = site_table_edit_head(t, &site_scripts);

	if (!json_is_object(json_object_get(head, "migrated")))
		(void)json_object_set_new(head, "migrated", json_object());
	registry_set_flag(json_object_get(head, "migrated"), server_key(t, server), true);
}
