/* jmap_query.c - the limit on a filter's nodes also bounds the recursion over it. */
#include "jmap_query.h"

#include <stdio.h>

#include "jmap_limits.h"
#include "mime.h"

const char *const jmap_collation_names[JMAP_COLLATIONS] = {
	[JMAP_UNICODE_CASEMAP] = "i;unicode-casemap",
	[JMAP_ASCII_CASEMAP] = "i;ascii-casemap",
	[JMAP_OCTET] = "i;octet",
};

__attribute__((format(printf, 3, 4))) static bool reject_query(struct jmap_query_error *e, const char *type,
                                                               const char *format, ...)
{
	va_list arguments;

	e->type = type;
	va_start(arguments, format);
	(void)vsnprintf(e->text, sizeof(e->text), format, arguments);
	va_end(arguments);
	return false;
}

/* ---- filters ---- */

enum jmap_operator jmap_filter_operator(const json_t *node)
{
	const struct bytes name = json_get_bytes(node, "operator");

	return bytes_equal_str(name, "AND")   ? JMAP_AND
	       : bytes_equal_str(name, "OR")  ? JMAP_OR
	       : bytes_equal_str(name, "NOT") ? JMAP_NOT
	                                      : JMAP_CONDITION;
}

static bool check_filter_node(json_t *node, size_t *nodes, struct jmap_query_error *e)
{
	json_t *operands = json_object_get(node, "conditions");

	if (!json_is_object(node))
		return reject_query(e, "invalidArguments", "a filter must be an object");
	if (++*nodes > JMAP_MAX_FILTER_NODES)
		return reject_query(e, "unsupportedFilter", "the filter has more than %d operators and conditions",
		                    JMAP_MAX_FILTER_NODES);
	if (json_object_get(node, "operator") == NULL)
		return true;
	if (jmap_filter_operator(node) == JMAP_CONDITION)
		return reject_query(e, "invalidArguments", "the operator of a filter must be AND, OR or NOT");
	if (!json_is_array(operands) || json_object_size(node) != 2)
		return reject_query(e, "invalidArguments",
		                    "an operator needs the array \"conditions\", and nothing else");
	for (size_t i = 0; i < json_array_size(operands); i++) {
		if (!check_filter_node(json_array_get(operands, i), nodes, e))
			return false;
	}
	return true;
}

bool jmap_filter_check(json_t *filter, struct jmap_query_error *e)
{
	size_t nodes = 0;

	return jmap_is_null(filter) || check_filter_node(filter, &nodes, e);
}

bool jmap_filter_each(json_t *filter, jmap_condition_fn *visit, void *arg)
{
	json_t *operands = json_object_get(filter, "conditions");

	if (jmap_filter_operator(filter) == JMAP_CONDITION)
		return jmap_is_null(filter) || visit(arg, filter);
	for (size_t i = 0; i < json_array_size(operands); i++) {
		if (!jmap_filter_each(json_array_get(operands, i), visit, arg))
			return false;
	}
	return true;
}

bool jmap_filter_matches(json_t *filter, jmap_condition_fn *test, void *arg)
{
	const enum jmap_operator kind = jmap_filter_operator(filter);
	json_t *operands = json_object_get(filter, "conditions");

	if (kind == JMAP_CONDITION)
		return jmap_is_null(filter) || test(arg, filter);
	for (size_t i = 0; i < json_array_size(operands); i++) {
		/* A mismatch decides AND, and a match decides the others. */
		if (jmap_filter_matches(json_array_get(operands, i), test, arg) != (kind == JMAP_AND))
			return kind == JMAP_OR;
	}
	return kind != JMAP_OR;
}

/* ---- sorting ---- */

void jmap_collation_key(enum jmap_collation collation, struct bytes text, struct buffer *to)
{
	const size_t start = to->n;

	if (collation == JMAP_UNICODE_CASEMAP) {
		mime_casemap(text, to);
		return;
	}
	buffer_add(to, text);
	for (size_t i = start; collation == JMAP_ASCII_CASEMAP && i < to->n; i++)
		to->p[i] = ascii_upper(to->p[i]);
}

/* ---- arguments; a missing or null one leaves *VALUE unchanged ---- */

static bool read_query_flag(const json_t *object, const char *name, bool *value, struct jmap_query_error *e)
{
	const json_t *given = json_object_get(object, name);

	if (json_is_boolean(given))
		*value = json_is_true(given);
	else if (!jmap_is_null(given))
		return reject_query(e, "invalidArguments", "\"%s\" must be true or false", name);
	return true;
}

static bool read_query_number(const json_t *object, const char *name, int64_t min, int64_t *value,
                              struct jmap_query_error *e)
{
	const json_t *given = json_object_get(object, name);

	return jmap_is_null(given) || jmap_read_int(given, min, value) ||
	       reject_query(e, "invalidArguments", "\"%s\" must be an integer%s", name,
	                    min == 0 ? " that is not negative" : "");
}

static bool read_query_string(const json_t *object, const char *name, struct bytes *value, struct jmap_query_error *e)
{
	const json_t *given = json_object_get(object, name);

	if (json_is_string(given))
		*value = jmap_bytes(given);
	else if (!jmap_is_null(given))
		return reject_query(e, "invalidArguments", "\"%s\" must be a string", name);
	return true;
}

static bool read_query_comparator(json_t *given, struct jmap_comparator *to, struct jmap_query_error *e)
{
	struct bytes collation = bytes_of(jmap_collation_names[JMAP_UNICODE_CASEMAP]);

	*to = (struct jmap_comparator){
		.property = json_get_bytes(given, "property"),
		.is_ascending = true,
		.given = given,
	};
	if (to->property.p == NULL)
		return reject_query(e, "invalidArguments",
		                    "a comparator must be an object with the string \"property\"");
	if (!read_query_flag(given, "isAscending", &to->is_ascending, e) ||
	    !read_query_string(given, "collation", &collation, e))
		return false;
	for (unsigned i = 0; i < JMAP_COLLATIONS; i++) {
		if (bytes_equal_str(collation, jmap_collation_names[i])) {
			to->collation = (enum jmap_collation)i;
			return true;
		}
	}
	return reject_query(e, "unsupportedSort", "the collation \"%.*s\" is not supported",
	                    BYTES_FMT(bytes_sub(collation, 0, 64)));
}

static bool read_filter_and_sort(json_t *arguments, struct jmap_query *q, struct jmap_query_error *e)
{
	json_t *filter = json_object_get(arguments, "filter"), *sort = json_object_get(arguments, "sort");

	*q = (struct jmap_query){ .filter = jmap_is_null(filter) ? NULL : filter, .max_changes = JMAP_MAX_INT };
	if (!jmap_is_null(sort) && !json_is_array(sort))
		return reject_query(e, "invalidArguments", "\"sort\" must be an array");
	if (json_array_size(sort) > JMAP_MAX_COMPARATORS)
		return reject_query(e, "unsupportedSort", "the sort has more than %d comparators",
		                    JMAP_MAX_COMPARATORS);
	for (; q->sort_count < json_array_size(sort); q->sort_count++) {
		if (!read_query_comparator(json_array_get(sort, q->sort_count), &q->sort[q->sort_count], e))
			return false;
	}
	return jmap_filter_check(filter, e) && read_query_flag(arguments, "calculateTotal", &q->wants_total, e);
}

bool jmap_query_read(json_t *arguments, struct jmap_query *q_r, struct jmap_query_error *e)
{
	int64_t limit = JMAP_MAX_INT;

	if (!read_filter_and_sort(arguments, q_r, e) ||
	    !read_query_number(arguments, "position", -JMAP_MAX_INT, &q_r->position, e) ||
	    !read_query_string(arguments, "anchor", &q_r->anchor, e) ||
	    !read_query_number(arguments, "anchorOffset", -JMAP_MAX_INT, &q_r->anchor_offset, e) ||
	    !read_query_number(arguments, "limit", 0, &limit, e))
		return false;
	q_r->is_limit_ours = limit > JMAP_MAX_QUERY_IDS;
	q_r->limit = q_r->is_limit_ours ? JMAP_MAX_QUERY_IDS : (size_t)limit;
	return true;
}

bool jmap_query_read_changes(json_t *arguments, struct jmap_query *q_r, struct jmap_query_error *e)
{
	if (!read_filter_and_sort(arguments, q_r, e) ||
	    !read_query_string(arguments, "sinceQueryState", &q_r->since, e) ||
	    !read_query_string(arguments, "upToId", &q_r->up_to, e) ||
	    !read_query_number(arguments, "maxChanges", 0, &q_r->max_changes, e))
		return false;
	return q_r->since.p != NULL || reject_query(e, "invalidArguments", "\"sinceQueryState\" is missing");
}

/* ---- responses ---- */

bool jmap_query_window(const struct jmap_query *q, size_t total, size_t anchor_index, struct jmap_window *window_r,
                       struct jmap_query_error *e)
{
	int64_t first = q->position < 0 ? (int64_t)total + q->position : q->position;
	size_t left;

	if (q->anchor.p != NULL) {
		if (anchor_index >= total)
			return reject_query(e, "anchorNotFound", "the anchor is not among the results");
		first = (int64_t)anchor_index + q->anchor_offset;
	}
	window_r->position = first < 0 ? 0 : first > JMAP_MAX_INT ? (size_t)JMAP_MAX_INT : (size_t)first;
	left = window_r->position < total ? total - window_r->position : 0;
	window_r->count = left < q->limit ? left : q->limit;
	return true;
}

static json_t *with_query_total(const struct jmap_query *q, json_t *response, size_t total)
{
	if (q->wants_total)
		(void)json_object_set_new(response, "total", json_integer((json_int_t)total));
	return response;
}

json_t *jmap_query_response(const struct jmap_query *q, json_t *state, bool can_calculate_changes, size_t position,
                            json_t *ids, size_t total)
{
	json_t *response = json_pack("{s:o, s:b, s:I, s:o}", "queryState", state, "canCalculateChanges",
	                             can_calculate_changes, "position", (json_int_t)position, "ids", ids);

	if (q->is_limit_ours)
		(void)json_object_set_new(response, "limit", json_integer((json_int_t)q->limit));
	return with_query_total(q, response, total);
}

json_t *jmap_query_changes_response(const struct jmap_query *q, json_t *state, json_t *removed, json_t *added,
                                    size_t total, struct jmap_query_error *e)
{
	const size_t count = json_array_size(removed) + json_array_size(added);
	json_t *response = json_pack("{s:o, s:o, s:o, s:o}", "oldQueryState", jmap_string(q->since), "newQueryState",
	                             state, "removed", removed, "added", added);

	if (count <= (size_t)q->max_changes)
		return with_query_total(q, response, total);
	json_decref(response);
	(void)reject_query(e, "tooManyChanges", "there are %zu changes, and maxChanges is %lld", count,
	                   (long long)q->max_changes);
	return NULL;
}
