/* type_query.c - /query and /queryChanges of a listed type. The state of a query is that of its type. */
#include <stdlib.h>

#include "jmap_query.h"
#include "mime.h"
#include "type_private.h"

#define MAX_CONDITION_BYTES 1024

struct listed_query {
	struct call *call;
	const struct jmap_type *type;
	struct jmap_query q;
	json_t *all, *result; /* sorted */
	json_t *state;
	json_t *tested; /* the object that the filter is applied to */
};

struct sorted_object {
	const struct jmap_query *q;
	json_t *object;
	size_t index;
	struct object_sort_key {
		int64_t number;
		struct bytes text;
	} * keys; /* one for each comparator */
};

static bool fail_listed_query(struct call *c, const struct jmap_query_error *e)
{
	return call_fail(c, e->type, "%s", e->text);
}

bool type_read_query(struct call *c, const char *further, struct jmap_query *q_r)
{
	struct jmap_query_error e;

	return type_allow_arguments(c, JMAP_QUERY_ARGUMENTS, further) &&
	       (jmap_query_read(c->head.arguments, q_r, &e) || fail_listed_query(c, &e));
}

bool type_read_query_changes(struct call *c, const char *further, struct jmap_query *q_r)
{
	struct jmap_query_error e;

	return type_allow_arguments(c, JMAP_QUERY_CHANGES_ARGUMENTS, further) &&
	       (jmap_query_read_changes(c->head.arguments, q_r, &e) || fail_listed_query(c, &e));
}

bool type_check_condition(struct call *c, json_t *condition, const char *strings, const char *booleans)
{
	for (void *it = json_object_iter(condition); it != NULL; it = json_object_iter_next(condition, it)) {
		const struct bytes name = jmap_iter_key(it);
		const json_t *value = json_object_iter_value(it);
		const bool is_string = bytes_has_word(bytes_of(strings), name);

		if (!is_string && !bytes_has_word(bytes_of(booleans), name))
			return call_fail(c, "unsupportedFilter", "there is no condition \"%.*s\"", TYPE_QUOTED(name));
		if (is_string ? !json_is_string(value) : !json_is_boolean(value))
			return call_fail(c, "invalidArguments", "the condition \"%.*s\" must be a %s",
			                 TYPE_QUOTED(name), is_string ? "string" : "boolean");
		if (json_string_length(value) > MAX_CONDITION_BYTES)
			return call_fail(c, "unsupportedFilter", "the condition \"%.*s\" has more than %d bytes",
			                 TYPE_QUOTED(name), MAX_CONDITION_BYTES);
	}
	return true;
}

bool type_name_matches(const json_t *condition, const json_t *object)
{
	const struct bytes part = json_get_bytes(condition, "name");

	return part.n == 0 || mime_casemap_contains(json_get_bytes(object, "name"), part);
}

bool type_property_matches(const json_t *condition, const json_t *object, const char *name)
{
	const json_t *wanted = json_object_get(condition, name);

	return wanted == NULL || json_equal(wanted, type_value(object, name));
}

static bool check_listed_condition(void *arg, json_t *condition)
{
	const struct listed_query *x = arg;

	if (x->type->check_condition != NULL)
		return x->type->check_condition(x->call, condition);
	return json_object_size(condition) == 0 ||
	       call_fail(x->call, "unsupportedFilter", "%s has no filter conditions", x->type->name);
}

static bool test_listed_condition(void *arg, json_t *condition)
{
	const struct listed_query *x = arg;

	return x->type->matches == NULL || x->type->matches(x->call, condition, x->tested);
}

static bool check_listed_sort(const struct listed_query *x)
{
	for (size_t i = 0; i < x->q.sort_count; i++) {
		const struct jmap_property *p = type_property(x->call, x->type, x->q.sort[i].property);

		if (p == NULL || (p->flags & JMAP_SORTABLE) == 0)
			return call_fail(x->call, "unsupportedSort", "%s cannot be sorted by \"%.*s\"", x->type->name,
			                 TYPE_QUOTED(x->q.sort[i].property));
	}
	return true;
}

/* Null comes before every other value. */
static struct object_sort_key object_sort_key_of(const json_t *object, const struct jmap_comparator *by,
                                                 struct arena *a)
{
	const json_t *value = jmap_get_member(object, by->property);
	struct object_sort_key key = { .number = jmap_is_null(value) ? INT64_MIN : json_is_true(value) };
	struct buffer text = { 0 };

	if (json_is_integer(value))
		key.number = json_integer_value(value);
	if (json_is_string(value)) {
		jmap_collation_key(by->collation, jmap_bytes(value), &text);
		key.text = arena_adopt(a, &text);
	}
	return key;
}

static int compare_sorted_objects(const void *left, const void *right)
{
	const struct sorted_object *a = left, *b = right;

	for (size_t i = 0; i < a->q->sort_count; i++) {
		const struct object_sort_key *x = &a->keys[i], *y = &b->keys[i];
		const int order = x->number != y->number ? (x->number < y->number ? -1 : 1)
		                                         : bytes_compare(x->text, y->text);

		if (order != 0)
			return (order < 0) == a->q->sort[i].is_ascending ? -1 : 1;
	}
	return (a->index > b->index) - (a->index < b->index);
}

/* A new array. */
static json_t *sort_listed_objects(const struct jmap_query *q, const json_t *all)
{
	const size_t count = json_array_size(all);
	struct arena a = { 0 };
	struct sorted_object *rows = arena_array(&a, count, sizeof(*rows));
	json_t *sorted = json_array();

	for (size_t i = 0; i < count; i++) {
		rows[i] = (struct sorted_object){ q, json_array_get(all, i), i,
			                          arena_array(&a, q->sort_count, sizeof(*rows->keys)) };
		for (size_t k = 0; k < q->sort_count; k++)
			rows[i].keys[k] = object_sort_key_of(rows[i].object, &q->sort[k], &a);
	}
	qsort(rows, count, sizeof(*rows), compare_sorted_objects);
	for (size_t i = 0; i < count; i++)
		(void)json_array_append(sorted, rows[i].object);
	arena_fini(&a);
	return sorted;
}

/* Check the query, and note the state that its result belongs to. The ledger stays open. */
static bool begin_listed_query(struct listed_query *x)
{
	struct call *c = x->call;

	if (!check_listed_sort(x) || !jmap_filter_each(x->q.filter, check_listed_condition, x) ||
	    (x->type->select != NULL ? !jmap_track(c, x->type) : (x->all = jmap_list(c, x->type)) == NULL))
		return false;
	x->state = call_keep(c, jmap_state(c, x->type->name));
	return true;
}

/* This may read every object, for which the user's other calls must not wait. */
static bool select_large_objects(struct listed_query *x)
{
	const json_t *found;

	jmap_close_ledger(x->call);
	found = call_keep(x->call, x->type->select(x->call, &x->q));
	if (found != NULL)
		x->all = x->result = call_keep(x->call, sort_listed_objects(&x->q, found));
	return found != NULL;
}

static bool run_listed_query(struct listed_query *x)
{
	struct call *c = x->call;

	if (x->type->select != NULL)
		return select_large_objects(x);
	x->all = call_keep(c, sort_listed_objects(&x->q, x->all));
	x->result = call_keep(c, json_array());
	for (size_t i = 0; i < json_array_size(x->all); i++) {
		if (atomic_load(&c->task.is_abandoned))
			return call_fail(c, "serverUnavailable", "the call was abandoned");
		x->tested = json_array_get(x->all, i);
		if (jmap_filter_matches(x->q.filter, test_listed_condition, x))
			(void)json_array_append(x->result, x->tested);
	}
	return !call_has_failed(c) && (x->type->arrange == NULL || x->type->arrange(c, x->all, x->result));
}

static size_t index_of_listed_anchor(const struct listed_query *x)
{
	const struct bytes anchor = jmap_resolve_id(x->call, x->q.anchor);
	size_t i = 0;

	while (i < json_array_size(x->result) && !bytes_equal(type_id_of(json_array_get(x->result, i)), anchor))
		i++;
	return i;
}

bool jmap_query(struct call *c)
{
	const struct jmap_type *type = c->handler->type;
	struct listed_query x = { .call = c, .type = type };
	struct jmap_query_error e;
	struct jmap_window w;
	json_t *ids;

	if (!type_read_query(c, type->query_arguments, &x.q))
		return false;
	if (!begin_listed_query(&x) || !run_listed_query(&x))
		return false;
	if (!jmap_query_window(&x.q, json_array_size(x.result), index_of_listed_anchor(&x), &w, &e))
		return fail_listed_query(c, &e);
	ids = json_array();
	for (size_t i = 0; i < w.count; i++)
		(void)json_array_append(ids, json_object_get(json_array_get(x.result, w.position + i), "id"));
	return call_respond(c, NULL,
	                    jmap_query_response(&x.q, json_incref(x.state), true, w.position, ids,
	                                        json_array_size(x.result)));
}

/* ---- /queryChanges ---- */

/* Whether the call asks for an arrangement, such as a tree, in which a change of one object can move others. */
static bool is_listed_query_arranged(const struct listed_query *x)
{
	json_t *arguments = x->call->head.arguments;

	for (void *it = json_object_iter(arguments); it != NULL; it = json_object_iter_next(arguments, it)) {
		const json_t *value = json_object_iter_value(it);

		if (bytes_has_word(bytes_of(x->type->query_arguments), jmap_iter_key(it)) && !json_is_null(value) &&
		    !json_is_false(value))
			return true;
	}
	return false;
}

/* The ids whose place in the results may have changed. The value is true for those that existed in the old state. */
static json_t *ids_that_may_have_moved(const struct listed_query *x, const struct ledger_changes *changes)
{
	json_t *moved = call_keep(x->call, json_object());
	bool has_updates = false;

	for (size_t i = 0; i < changes->count; i++)
		has_updates = has_updates || changes->at[i].kind == LEDGER_UPDATED;
	if (has_updates && !changes->is_minor && is_listed_query_arranged(x)) {
		for (size_t i = 0; i < json_array_size(x->all); i++)
			jmap_set_member(moved, type_id_of(json_array_get(x->all, i)), json_true());
	}
	for (size_t i = 0; i < changes->count; i++)
		(void)json_object_set_new(moved, changes->at[i].id,
		                          json_boolean(changes->at[i].kind != LEDGER_CREATED));
	return moved;
}

static bool respond_with_moved(const struct listed_query *x, json_t *moved)
{
	json_t *removed = json_array(), *added = json_array(), *response;
	struct jmap_query_error e;

	for (void *it = json_object_iter(moved); it != NULL; it = json_object_iter_next(moved, it)) {
		if (json_is_true(json_object_iter_value(it)))
			(void)json_array_append_new(removed, jmap_string(jmap_iter_key(it)));
	}
	for (size_t i = 0; i < json_array_size(x->result); i++) {
		json_t *id = json_object_get(json_array_get(x->result, i), "id");

		if (jmap_get_member(moved, jmap_bytes(id)) != NULL)
			(void)json_array_append_new(added, json_pack("{s:O, s:I}", "id", id, "index", (json_int_t)i));
	}
	response = jmap_query_changes_response(&x->q, json_incref(x->state), removed, added, json_array_size(x->result),
	                                       &e);
	return response != NULL ? call_respond(x->call, NULL, response) : fail_listed_query(x->call, &e);
}

bool jmap_query_changes(struct call *c)
{
	const struct jmap_type *type = c->handler->type;
	struct listed_query x = { .call = c, .type = type };
	struct ledger_changes changes;
	const struct ledger *l;
	json_t *moved;

	if (!type_read_query_changes(c, type->query_arguments, &x.q))
		return false;
	if (!begin_listed_query(&x) || (l = jmap_ledger(c)) == NULL)
		return false;
	if (!ledger_changes(l, type->name, x.q.since, JMAP_MAX_QUERY_IDS, &c->task.arena, &changes))
		return call_fail(c, "cannotCalculateChanges", "the state is unknown or too old");
	if (changes.has_more)
		return call_fail(c, "cannotCalculateChanges", "more than %d objects have changed", JMAP_MAX_QUERY_IDS);
	moved = ids_that_may_have_moved(&x, &changes);
	return run_listed_query(&x) && respond_with_moved(&x, moved);
}
