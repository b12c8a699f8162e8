/* inventory.c - an item is one line: its key, then each field as a tab and NAME=VALUE. Bytes that would break the line
 * are written as %XX. */
#include "inventory.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "arena_grow.h"
#include "differences.h"
#include "file.h"
#include "import_private.h"
#include "map.h"

#define INVENTORY_HEAD "roost inventory 1 of "
#define INVENTORY_END "\n\tend\n"
#define INVENTORY_FILE_MAX (4ull << 30)
#define INVENTORY_VALUE_MAX 200

static void add_inventory_text(struct buffer *to, struct bytes text, const char *also_escaped)
{
	for (size_t i = 0; i < text.n; i++) {
		if (text.p[i] < ' ' || text.p[i] == '%' || strchr(also_escaped, text.p[i]) != NULL)
			buffer_addf(to, "%%%02X", text.p[i]);
		else
			buffer_add_u8(to, text.p[i]);
	}
}

void inventory_field(struct buffer *fields, const char *kind, struct bytes name, struct bytes value)
{
	struct arena a = { 0 };

	buffer_addf(fields, "\t%s", kind);
	add_inventory_text(fields, name, "=");
	buffer_add_u8(fields, '=');
	if (value.n > INVENTORY_VALUE_MAX)
		buffer_addf(fields, "%zu bytes with SHA-256 %s", value.n, import_digest(&a, "SHA256", value));
	else
		add_inventory_text(fields, value, "");
	arena_fini(&a);
}

static void add_inventory_item(struct inventory *inv, struct bytes key, struct bytes fields)
{
	inv->items = arena_grow(&inv->arena, inv->items, inv->count, &inv->cap, sizeof(*inv->items));
	inv->items[inv->count++] = (struct inventory_item){ arena_str(&inv->arena, key),
		                                            arena_str(&inv->arena, fields) };
}

void inventory_add(struct inventory *inv, struct bytes owner, const char *kind, struct bytes name,
                   struct buffer *fields)
{
	struct buffer key = { 0 };

	add_inventory_text(&key, owner, ":");
	if (kind != NULL) {
		buffer_addf(&key, ": %s ", kind);
		add_inventory_text(&key, name, "");
	}
	add_inventory_item(inv, buffer_bytes(&key), buffer_bytes(fields));
	buffer_fini(&key);
	buffer_fini(fields);
}

/* ---- files ---- */

bool inventory_save(const struct inventory *inv, const char *path, const char *subject, struct fault *why)
{
	struct buffer text = { 0 };
	bool ok;

	buffer_addf(&text, INVENTORY_HEAD "%s", subject);
	for (size_t i = 0; i < inv->count; i++)
		buffer_addf(&text, "\n%s%s", inv->items[i].key, inv->items[i].fields);
	buffer_add_str(&text, INVENTORY_END);
	ok = file_replace(path, buffer_bytes(&text), 0600, why);
	buffer_fini(&text);
	return ok;
}

static bool parse_inventory(struct inventory *inv, struct bytes text, const char *subject, struct fault *why)
{
	const struct bytes head = BYTES_LIT(INVENTORY_HEAD), end = BYTES_LIT(INVENTORY_END);
	struct bytes line;

	if (!bytes_starts(text, head) || !bytes_ends(text, end))
		return fault_set(why, FAULT_CLIENT, "it was not written by --save, or is incomplete");
	text = bytes_sub(text, head.n, text.n - head.n - end.n);
	line = bytes_cut(&text, '\n');
	if (!bytes_equal_str(line, subject))
		return fault_set(why, FAULT_CLIENT, "it describes %.*s, not %s", BYTES_FMT(line), subject);
	while (text.n > 0) {
		line = bytes_cut(&text, '\n');
		add_inventory_item(inv, bytes_sub(line, 0, bytes_find(line, '\t')),
		                   bytes_from(line, bytes_find(line, '\t')));
	}
	return true;
}

bool inventory_load(struct inventory *inv, const char *path, const char *subject, struct fault *why)
{
	struct buffer text = { 0 };
	const bool ok = file_read_all(path, INVENTORY_FILE_MAX, &text, NULL, why) &&
	                (parse_inventory(inv, buffer_bytes(&text), subject, why) || fault_context(why, "%s", path));

	buffer_fini(&text);
	return ok;
}

/* ---- comparison ---- */

static bool next_inventory_field(struct bytes *fields, struct bytes *name_r, struct bytes *value_r)
{
	*fields = bytes_from(*fields, bytes_starts(*fields, BYTES_LIT("\t")));
	*value_r = bytes_cut(fields, '\t');
	*name_r = bytes_cut(value_r, '=');
	return name_r->n > 0;
}

static bool find_inventory_field(const struct inventory_item *item, struct bytes wanted, struct bytes *value_r)
{
	struct bytes fields = bytes_of(item->fields), name;

	while (next_inventory_field(&fields, &name, value_r)) {
		if (bytes_equal(name, wanted))
			return true;
	}
	return false;
}

/* Roost has these even if the source has not. It derives a special use from a folder's name. */
static bool is_added_by_roost(struct bytes name)
{
	return bytes_has_word(BYTES_LIT("EMAILID MAILBOXID HIGHESTMODSEQ MODSEQ " INVENTORY_SPECIAL_USE), name);
}

static bool is_number_from(struct bytes number, struct bytes least)
{
	uint64_t n, limit;

	return bytes_to_u64(number, UINT64_MAX, &n) && bytes_to_u64(least, UINT64_MAX, &limit) && n >= limit;
}

/* Clients miss changes if a modseq goes back, but not if it advances. */
static bool may_be_higher(struct bytes name, bool ignores_new)
{
	return bytes_has_word(BYTES_LIT("HIGHESTMODSEQ MODSEQ"), name) ||
	       (ignores_new && bytes_equal_str(name, "UIDNEXT"));
}

/* FOLDERS has the source's items by their keys. */
static bool is_newer_message(const struct inventory_item *item, const struct map *folders)
{
	struct bytes key = bytes_of(item->key), uidnext;
	const struct inventory_item *folder = map_get(folders, bytes_cut(&key, ':'));

	return folder != NULL && bytes_starts(key, BYTES_LIT(" UID ")) &&
	       find_inventory_field(folder, BYTES_LIT("UIDNEXT"), &uidnext) &&
	       is_number_from(bytes_from(key, BYTES_LIT(" UID ").n), uidnext);
}

static size_t compare_inventory_fields(const struct inventory_item *source, const struct inventory_item *here,
                                       bool ignores_new, struct printer *out)
{
	struct bytes fields = bytes_of(source->fields), name, value, other;
	size_t count = 0;

	while (next_inventory_field(&fields, &name, &value)) {
		if (bytes_equal_str(name, INVENTORY_UNREAD))
			differences_add(out, bytes_of(source->key), INVENTORY_UNREAD ": %.*s", BYTES_FMT(value));
		else if (!find_inventory_field(here, name, &other))
			differences_add(out, bytes_of(source->key), "%.*s: \"%.*s\" at the source, none here",
			                BYTES_FMT(name), BYTES_FMT(value));
		else if (!bytes_equal(value, other) &&
		         !(may_be_higher(name, ignores_new) && is_number_from(other, value)))
			differences_add(out, bytes_of(source->key), "%.*s: \"%.*s\" at the source, \"%.*s\" here",
			                BYTES_FMT(name), BYTES_FMT(value), BYTES_FMT(other));
		else
			continue;
		count++;
	}
	for (fields = bytes_of(here->fields); next_inventory_field(&fields, &name, &value);) {
		if (bytes_equal_str(name, INVENTORY_UNREAD))
			differences_add(out, bytes_of(here->key), INVENTORY_UNREAD ": %.*s", BYTES_FMT(value));
		else if (!is_added_by_roost(name) && !find_inventory_field(source, name, &other))
			differences_add(out, bytes_of(here->key), "%.*s: none at the source, \"%.*s\" here",
			                BYTES_FMT(name), BYTES_FMT(value));
		else
			continue;
		count++;
	}
	return count;
}

/* The messages of a folder that is in LONE are not listed one by one. */
static size_t report_lone_item(const struct inventory_item *item, const char *where, struct map *lone,
                               struct printer *out)
{
	const struct bytes key = bytes_of(item->key), owner = bytes_sub(key, 0, bytes_find(key, ':'));

	if (map_get(lone, owner) != NULL)
		return 0;
	if (owner.n == key.n)
		(void)map_put(lone, owner, lone);
	differences_add(out, bytes_of(item->key), "only %s", where);
	return 1;
}

static int order_inventory_items(const void *a, const void *b)
{
	return strverscmp(((const struct inventory_item *)a)->key, ((const struct inventory_item *)b)->key);
}

size_t inventory_compare(struct inventory *source, struct inventory *here, bool ignores_new, struct printer *out)
{
	struct map lone = { 0 }, folders = { 0 };
	size_t count = 0;

	if (source->count > 0)
		qsort(source->items, source->count, sizeof(*source->items), order_inventory_items);
	if (here->count > 0)
		qsort(here->items, here->count, sizeof(*here->items), order_inventory_items);
	for (size_t i = 0; ignores_new && i < source->count; i++) {
		if (strchr(source->items[i].key, ':') == NULL)
			(void)map_put(&folders, bytes_of(source->items[i].key), &source->items[i]);
	}
	for (size_t s = 0, h = 0; s < source->count || h < here->count;) {
		const int order = s == source->count ? 1
		                  : h == here->count ? -1
		                                     : order_inventory_items(&source->items[s], &here->items[h]);

		if (order < 0)
			count += report_lone_item(&source->items[s++], "at the source", &lone, out);
		else if (order > 0 && is_newer_message(&here->items[h], &folders))
			h++;
		else if (order > 0)
			count += report_lone_item(&here->items[h++], "here", &lone, out);
		else
			count += compare_inventory_fields(&source->items[s++], &here->items[h++], ignores_new, out);
	}
	map_fini(&lone);
	map_fini(&folders);
	return count;
}
