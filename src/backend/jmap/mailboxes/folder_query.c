/* folder_query.c - the filter of Mailbox/query, and its arguments sortAsTree and filterAsTree. */
#include <string.h>

#include "folder_methods.h"
#include "mime.h"

bool folder_check_condition(struct call *c, json_t *condition)
{
	const char *key;
	json_t *value;

	json_object_foreach (condition, key, value) {
		bool is_valid;

		if (strcmp(key, "parentId") == 0 || strcmp(key, "role") == 0)
			is_valid = json_is_string(value) || json_is_null(value);
		else if (strcmp(key, "name") == 0)
			is_valid = json_is_string(value);
		else if (strcmp(key, "hasAnyRole") == 0 || strcmp(key, "isSubscribed") == 0)
			is_valid = json_is_boolean(value);
		else
			return call_fail(c, "unsupportedFilter", "mailboxes cannot be filtered by \"%.100s\"", key);
		if (!is_valid)
			return call_fail(c, "invalidArguments", "the condition \"%s\" has the wrong type", key);
		if (json_string_length(value) > NAMES_MAX)
			return call_fail(c, "unsupportedFilter", "the condition \"%s\" has more than %d bytes", key,
			                 NAMES_MAX);
	}
	return true;
}

bool folder_matches(struct call *c, json_t *condition, json_t *object)
{
	const char *key;
	json_t *value;

	json_object_foreach (condition, key, value) {
		json_t *has = json_object_get(object, key);
		bool is_match;

		if (strcmp(key, "name") == 0)
			is_match = mime_casemap_contains(jmap_bytes(has), jmap_bytes(value));
		else if (strcmp(key, "hasAnyRole") == 0)
			is_match = json_is_true(value) == json_is_string(json_object_get(object, "role"));
		else if (strcmp(key, "parentId") == 0 && json_is_string(value))
			is_match = json_is_string(has) &&
			           bytes_equal(jmap_bytes(has), jmap_resolve_id(c, jmap_bytes(value)));
		else
			is_match = json_equal(has, value);
		if (!is_match)
			return false;
	}
	return true;
}

struct query_node {
	json_t *object;
	struct query_node *parent, *first_child, *next_sibling;
	bool is_match;
};

static struct query_node *query_node_of(const struct map *by_id, const json_t *object, const char *property)
{
	const struct bytes id = json_get_bytes(object, property);

	return id.p != NULL ? map_get(by_id, id) : NULL;
}

static bool is_node_included(const struct query_node *n, bool needs_ancestors)
{
	while (needs_ancestors && n->is_match && n->parent != NULL)
		n = n->parent;
	return n->is_match;
}

/* The recursion is bounded by the length of a mailbox's name. */
static void append_subtrees(const struct query_node *first, bool needs_ancestors, json_t *result)
{
	for (const struct query_node *n = first; n != NULL; n = n->next_sibling) {
		if (is_node_included(n, needs_ancestors))
			(void)json_array_append(result, n->object);
		append_subtrees(n->first_child, needs_ancestors, result);
	}
}

/* Fill NODES in the order of ALL, and return the first one at the top. */
static struct query_node *link_query_nodes(json_t *all, json_t *matches, struct query_node *nodes)
{
	struct query_node *top = NULL;
	struct map by_id = { 0 };
	json_t *object;
	size_t i;

	json_array_foreach (all, i, object) {
		nodes[i].object = object;
		(void)map_put(&by_id, json_get_bytes(object, "id"), &nodes[i]);
	}
	json_array_foreach (matches, i, object) {
		query_node_of(&by_id, object, "id")->is_match = true;
	}
	for (i = json_array_size(all); i-- > 0;) {
		struct query_node *parent = query_node_of(&by_id, nodes[i].object, "parentId");
		struct query_node **first = parent != NULL ? &parent->first_child : &top;

		nodes[i].parent = parent;
		nodes[i].next_sibling = *first;
		*first = &nodes[i];
	}
	map_fini(&by_id);
	return top;
}

bool folder_arrange(struct call *c, json_t *all, json_t *result)
{
	bool sorts = false, filters = false;
	struct query_node *nodes, *top;

	if (!call_bool_argument(c, "sortAsTree", &sorts) || !call_bool_argument(c, "filterAsTree", &filters))
		return false;
	if (!sorts && !filters)
		return true;
	nodes = arena_array(&c->task.arena, json_array_size(all), sizeof(*nodes));
	top = link_query_nodes(all, result, nodes);
	(void)json_array_clear(result);
	if (sorts)
		append_subtrees(top, filters, result);
	for (size_t i = 0; !sorts && i < json_array_size(all); i++) {
		if (is_node_included(&nodes[i], true))
			(void)json_array_append(result, nodes[i].object);
	}
	return true;
}
