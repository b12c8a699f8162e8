/* api_page.c - searches, sorts and cuts a complete list. The cursor is the last item's key, so it stays valid while the
 * list changes. */
#include <stdlib.h>
#include <string.h>
#include <utf8proc.h>

#include "alloc.h"
#include "api_private.h"
#include "words.h"

struct keyed_item {
	const char *key;
	json_t *item;
};

static char *fold_case(const char *text)
{
	char *folded = (char *)utf8proc_NFKC_Casefold((const uint8_t *)text);

	return folded != NULL ? folded : must_strdup(text);
}

static bool contains_text(json_t *value, const char *folded)
{
	const char *name;
	json_t *member;

	if (json_is_string(value)) {
		char *text = fold_case(json_string_value(value));
		const bool is_found = strstr(text, folded) != NULL;

		free(text);
		return is_found;
	}
	for (size_t i = 0; i < json_array_size(value); i++) {
		if (contains_text(json_array_get(value, i), folded))
			return true;
	}
	json_object_foreach (value, name, member) {
		if (contains_text(member, folded))
			return true;
	}
	return false;
}

static const char *item_key(struct arena *arena, const json_t *item, const char *members)
{
	struct bytes rest = bytes_of(members), name;
	const char *key = NULL;

	while (words_next(&rest, &name)) {
		const json_t *value = json_object_getn(item, (const char *)name.p, name.n);
		const char *part = json_is_string(value) ? json_string_value(value)
		                                         : arena_printf(arena, "%020lld", json_integer_value(value));

		key = key != NULL ? arena_printf(arena, "%s %s", key, part) : part;
	}
	return key;
}

static int compare_item_keys(const void *a, const void *b)
{
	return strcmp(((const struct keyed_item *)a)->key, ((const struct keyed_item *)b)->key);
}

json_t *api_page_of(struct api_call *call, json_t *items)
{
	const char *after = api_text(call, "after"), *text = api_text(call, "q");
	char *folded = text != NULL ? fold_case(text) : NULL;
	json_t *schema = api_schema(call->route->result, false), *page = json_array(), *result;
	struct arena arena = { 0 };
	struct keyed_item *found = arena_array(&arena, json_array_size(items) + 1, sizeof(*found));
	size_t count = 0, end;

	for (size_t i = 0; i < json_array_size(items); i++) {
		json_t *item = json_array_get(items, i);

		api_schema_trim(schema, item); /* a search must not reveal what the response omits */
		found[count] = (struct keyed_item){ item_key(&arena, item, call->route->page_key), item };
		count += (after == NULL || strcmp(found[count].key, after) > 0) &&
		         (folded == NULL || contains_text(item, folded));
	}
	qsort(found, count, sizeof(*found), compare_item_keys);
	/* Items with equal keys stay on one page, because the cursor cannot separate them. */
	for (end = 0;
	     end < count && (end < api_page_limit(call) || compare_item_keys(&found[end - 1], &found[end]) == 0); end++)
		(void)json_array_append(page, found[end].item);
	result = json_pack("{s:o s:s?}", "items", page, "next", end < count ? found[end - 1].key : NULL);
	arena_fini(&arena);
	json_decref(schema);
	json_decref(items);
	free(folded);
	return result;
}

/* ---- pages that a command cuts ---- */

/* It distinguishes the command's cursor from an item's key, which earlier releases have returned. */
#define COMMAND_CURSOR "*"

bool api_can_run_page(const struct api_call *call)
{
	const struct bytes after = bytes_of(api_text(call, "after"));

	return bytes_of(api_text(call, "q")).n == 0 && (after.n == 0 || bytes_starts(after, BYTES_LIT(COMMAND_CURSOR)));
}

static json_t *sorted_items(const struct api_call *call, struct arena *arena, const json_t *items)
{
	const size_t count = json_array_size(items);
	struct keyed_item *keyed = arena_array(arena, count + 1, sizeof(*keyed));
	json_t *sorted = json_array();

	for (size_t i = 0; i < count; i++) {
		keyed[i].item = json_array_get(items, i);
		keyed[i].key = item_key(arena, keyed[i].item, call->route->page_key);
	}
	qsort(keyed, count, sizeof(*keyed), compare_item_keys);
	for (size_t i = 0; i < count; i++)
		(void)json_array_append(sorted, keyed[i].item);
	return sorted;
}

json_t *api_run_page(struct api_call *call, json_t *options)
{
	struct arena arena = { 0 };
	const char *from = arena_str(&arena, bytes_from(bytes_of(api_text(call, "after")), 1));
	json_t *items = json_array(), *page = NULL;
	bool ok;

	do {
		json_t *all = json_pack("[o o]", json_sprintf("--from=%s", from),
		                        json_sprintf("--limit=%zu", api_page_limit(call) - json_array_size(items)));
		json_t *result;

		(void)json_array_extend(all, options);
		result = api_run_with(call, call->route->command, all, NULL, NULL);
		ok = result != NULL;
		(void)json_array_extend(items, json_object_get(result, call->route->list));
		from = arena_str(&arena, json_get_bytes(result, "next"));
		json_decref(result);
	} while (from[0] != '\0' && json_array_size(items) < api_page_limit(call));
	if (ok)
		page = json_pack("{s:o s:s?}", "items", sorted_items(call, &arena, items), "next",
		                 from[0] != '\0' ? arena_printf(&arena, COMMAND_CURSOR "%s", from) : NULL);
	json_decref(items);
	json_decref(options);
	arena_fini(&arena);
	return page;
}
