/* source_entry.c - values from a source are checked here, before anything else sees them. */
#include "source_entry.h"

#include <stdlib.h>

#include "alloc.h"
#include "quantity.h"
#include "user_name.h"
#include "utf8.h"

bool source_is_name(struct bytes text)
{
	return text.n > 0 && text.n <= SOURCE_MAX_NAME && utf8_is_printable(text);
}

bool source_list_add(struct source_list *l, struct bytes address, struct fault *why)
{
	if (!source_is_name(address))
		return fault_set(why, FAULT_CLIENT, "an address is too long, or is not printable UTF-8");
	for (size_t i = 0; i < l->count; i++) {
		if (bytes_equal_nocase_str(address, l->at[i]))
			return true;
	}
	if (l->count == SOURCE_MAX_VALUES)
		return fault_set(why, FAULT_CLIENT, "the entry has more than %d addresses", SOURCE_MAX_VALUES);
	l->at = must_realloc(l->at, l->count + 1, sizeof(*l->at));
	l->at[l->count++] = bytes_to_str(address);
	return true;
}

bool source_list_add_all(struct source_list *l, struct bytes text, struct fault *why)
{
	size_t start = 0;

	for (size_t i = 0; i <= text.n; i++) {
		struct bytes address;

		if (i < text.n && text.p[i] != ',' && text.p[i] != '\r' && text.p[i] != '\n')
			continue;
		address = bytes_trim(bytes_sub(text, start, i - start));
		if (address.n > 0 && !source_list_add(l, address, why))
			return false;
		start = i + 1;
	}
	return true;
}

void source_list_fini(struct source_list *l)
{
	for (size_t i = 0; i < l->count; i++)
		free(l->at[i]);
	free(l->at);
	*l = (struct source_list){ 0 };
}

void source_entry_fini(struct source_entry *e)
{
	free(e->name);
	free(e->key);
	free(e->display_name);
	source_list_fini(&e->addresses);
	source_list_fini(&e->targets);
	*e = (struct source_entry){ 0 };
}

bool source_entry_exists(const struct source_entry *e)
{
	return e->name != NULL || e->targets.count > 0 || e->is_domain;
}

static char *encode_key(struct bytes key)
{
	struct buffer hex = { 0 };
	char *text;

	if (bytes_is_ascii(key) && source_is_name(key))
		return bytes_to_str(key);
	buffer_add_hex(&hex, key);
	text = bytes_to_str(buffer_bytes(&hex));
	buffer_fini(&hex);
	return text;
}

bool source_entry_set_user(struct source_entry *e, const struct config *c, struct bytes name, struct bytes key,
                           struct fault *why)
{
	struct buffer canonical = { 0 };

	if (!source_is_name(name))
		return fault_set(why, FAULT_CLIENT, "the user's name is empty, too long, or not printable UTF-8");
	if (key.n == 0 || key.n > SOURCE_MAX_KEY)
		return fault_set(why, FAULT_CLIENT, "the key of %.*s is empty, or longer than %d bytes",
		                 BYTES_FMT(name), SOURCE_MAX_KEY);
	user_name_canonical(c, user_name_short(c, name), &canonical);
	e->name = bytes_to_str(buffer_bytes(&canonical));
	e->key = encode_key(key);
	buffer_fini(&canonical);
	return true;
}

void source_entry_set_display_name(struct source_entry *e, struct bytes text)
{
	if (source_is_name(text))
		e->display_name = bytes_to_str(text);
}

bool source_entry_set_quota(struct source_entry *e, struct bytes text)
{
	uint64_t size = 0;

	text = bytes_trim(text);
	if (bytes_starts(text, BYTES_LIT("-")))
		e->has_quota = bytes_to_u64(bytes_from(text, 1), UINT64_MAX, &(uint64_t){ 0 });
	else
		e->has_quota = text.n == 0 ||
		               (quantity_parse_cyrus(text, QUANTITY_BYTES, 1, &size) && size <= INT64_MAX);
	e->quota_kb = e->has_quota ? (size + 1023) / 1024 : 0;
	return e->has_quota;
}
