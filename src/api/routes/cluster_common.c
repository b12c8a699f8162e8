/* cluster_common.c - checks the names of servers, and reshapes and pages the results of commands. */
#include "cluster_common.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "arena.h"
#include "cluster.h"
#include "drained.h"
#include "location.h"
#include "mime.h"
#include "route_values.h"
#include "words.h"

const char *known_server(struct api_call *call, const char *text)
{
	const struct cluster_server *server;
	const char *name = NULL;
	struct cluster c;
	struct fault why;

	if (!cluster_read(call->config, &c, &why))
		return api_fail_with(call, &why);
	server = cluster_server(&c, bytes_of(text));
	if (server != NULL)
		name = registry_copy(call->registry, bytes_of(server->name));
	/* After a restore, the directory may know no more of a server than that it awaits its mailboxes. */
	if (name == NULL && cluster_awaits(&c, bytes_of(text)))
		name = text;
	cluster_fini(&c);
	return name != NULL ? name : api_fail(call, 404, "there is no server %s", text);
}

static bool lacks_partition(const json_t *server, const char *name)
{
	const json_t *members = json_object_get(server, "members");

	for (size_t i = 0; i < json_array_size(members); i++) {
		const json_t *all = json_object_get(json_object_get(json_array_get(members, i), "status"),
		                                    "partitions");

		if (all != NULL && json_object_get(all, name) == NULL)
			return true;
	}
	return false;
}

bool check_target_partition(struct api_call *call, const char *server, const char *partition)
{
	json_t *servers = partition != NULL ? take_member(api_run(call, "status", NULL), "servers") : NULL;

	for (size_t i = 0; i < json_array_size(servers); i++) {
		const json_t *s = json_array_get(servers, i);

		if (strcasecmp(json_get_text(s, "name"), server) == 0 && lacks_partition(s, partition))
			(void)api_fail(call, 422, "not all members of %s have a partition %s", server, partition);
	}
	json_decref(servers);
	return call->error_status == 0;
}

bool check_target_not_drained(struct api_call *call, const char *server)
{
	struct fault why;

	return server_check_not_drained(call->registry, bytes_of(server), &why) || route_refuse(call, 409, &why);
}

json_t *refusal_as(struct api_call *call, unsigned status, json_t *result)
{
	return result != NULL ? result : route_refused_as(call, status);
}

json_t *run_or_conflict(struct api_call *call)
{
	return refusal_as(call, 409, api_run_route(call));
}

json_t *take_member(json_t *result, const char *key)
{
	json_t *member = json_incref(json_object_get(result, key));

	json_decref(result);
	return member;
}

void rename_member(json_t *object, const char *from, const char *to)
{
	if (json_object_set(object, to, json_object_get(object, from)) == 0)
		(void)json_object_del(object, from);
}

json_t *split_locations(json_t *items)
{
	for (size_t i = 0; i < json_array_size(items); i++) {
		json_t *item = json_array_get(items, i);
		const struct location at = location_of(bytes_of(json_get_text(item, "location")));

		(void)json_object_set_new(item, "server", json_sprintf("%.*s", BYTES_FMT(at.server)));
		(void)json_object_set_new(item, "partition", json_sprintf("%.*s", BYTES_FMT(at.partition)));
	}
	return items;
}

void split_words(json_t *object, const char *key)
{
	struct bytes rest = bytes_of(json_get_text(object, key)), word;
	json_t *words = json_array();

	while (words_next(&rest, &word))
		(void)json_array_append_new(words, json_sprintf("%.*s", BYTES_FMT(word)));
	(void)json_object_set_new(object, key, words);
}

json_t *as_items(json_t *items)
{
	return items != NULL ? json_pack("{s:o}", "items", items) : NULL;
}

json_t *items_in_domain(const struct api_call *call, json_t *items, const char *key, const char *domain)
{
	json_t *kept = items != NULL ? json_array() : NULL, *item;

	for (size_t i = 0; (item = json_array_get(items, i)) != NULL; i++) {
		if (route_is_in_domain(call, bytes_of(json_get_text(item, key)), domain))
			(void)json_array_append(kept, item);
	}
	json_decref(items);
	return kept;
}

json_t *result_or_partial(struct api_call *call, json_t *result, const char *key)
{
	if (result != NULL || json_object_get(api_failed_output(call), key) == NULL)
		return result;
	call->error_status = 0;
	return json_deep_copy(api_failed_output(call));
}

struct keyed_item {
	const char *key;
	json_t *item;
};

static int compare_descending(const void *a, const void *b)
{
	const struct keyed_item *x = a, *y = b;

	return strcmp(y->key, x->key);
}

json_t *newest_first_page(struct api_call *call, json_t *items, const char *first_key, const char *second_key,
                          const char *search_key)
{
	const char *after = api_text(call, "after");
	const size_t limit = api_page_limit(call);
	struct arena arena = { 0 };
	struct keyed_item *wanted;
	json_t *page, *shown;
	size_t count = 0;

	if (items == NULL)
		return NULL;
	wanted = arena_array(&arena, json_array_size(items) + 1, sizeof(*wanted));
	for (size_t i = 0; i < json_array_size(items); i++) {
		json_t *item = json_array_get(items, i);
		const char *key = arena_printf(&arena, "%s_%s", json_get_text(item, first_key),
		                               json_get_text(item, second_key));

		if ((after == NULL || strcmp(key, after) < 0) &&
		    mime_casemap_contains(bytes_of(json_get_text(item, search_key)), bytes_of(api_text(call, "q"))))
			wanted[count++] = (struct keyed_item){ key, item };
	}
	qsort(wanted, count, sizeof(*wanted), compare_descending);
	shown = json_array();
	for (size_t i = 0; i < count && i < limit; i++)
		(void)json_array_append(shown, wanted[i].item);
	page = json_pack("{s:o, s:s?}", "items", shown, "next", count > limit ? wanted[limit - 1].key : NULL);
	arena_fini(&arena);
	json_decref(items);
	return page;
}
