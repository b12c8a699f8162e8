/* test_jmap_objects.c - patches, filters, collations and windows (RFC 8620 sections 5.3 and 5.5). */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "jmap_limits.h"
#include "jmap_patch.h"
#include "jmap_query.h"

#define COUNT(rows) (sizeof(rows) / sizeof(*(rows)))

/* TEXT has single quotes. */
static json_t *parse(const char *text)
{
	char copy[256];
	json_t *value;

	(void)snprintf(copy, sizeof(copy), "%s", text);
	for (char *p = copy; (p = strchr(p, '\'')) != NULL;)
		*p = '"';
	value = json_loads(copy, JSON_DECODE_ANY, NULL);
	assert_non_null(value);
	return value;
}

static void patches_are_applied_or_rejected(void **state)
{
	static const struct {
		const char *object, *patch, *result; /* the result may be a word of the reason */
	} rows[] = {
		{ "{'a':1}", "{}", "{'a':1}" },
		{ "{'a':1}", "{'a':[2],'b':null}", "{'a':[2],'b':null}" },
		{ "{'a':{'b':1,'c':2}}", "{'a/b':null,'a/d':3,'a/e':null}", "{'a':{'c':2,'d':3}}" },
		{ "{'a/b':{}}", "{'a~1b/~0':1,'a~1b/~01':2,'a~1b/':3}", "{'a/b':{'~':1,'~1':2,'':3}}" },
		{ "{'a':1,'ab':{}}", "{'a':2,'ab/c':1,'a~1c':3}", "{'a':2,'ab':{'c':1},'a/c':3}" },
		{ "{'a':{}}", "{'a/b':1,'a!':1,'a':{}}", "prefix" },
		{ "{'a':{'b':{}}}", "{'a/b/c':1,'a/b':null}", "prefix" },
		{ "{'a':[1]}", "{'a/0':2}", "array" },
		{ "{'a':[{'b':1}]}", "{'a/0/b':2}", "array" },
		{ "{'a':null}", "{'a/b':1}", "parent" },
		{ "{'a':{}}", "{'a/b/c':null}", "parent" },
		{ "{}", "{'a~':1}", "~" },
		{ "{}", "{'a~2':1}", "~" },
		{ "{}", "[]", "not an object" },
	};

	for (size_t i = 0; i < COUNT(rows); i++) {
		json_t *object = parse(rows[i].object), *patch = parse(rows[i].patch);
		json_t *result = rows[i].result[0] == '{' ? parse(rows[i].result) : NULL;
		struct bytes path;
		const char *reason = jmap_patch_apply(object, patch, &path);

		if (result != NULL ? reason != NULL || !json_equal(object, result)
		                   : reason == NULL || strstr(reason, rows[i].result) == NULL)
			fail_msg("%s: %s", rows[i].patch, reason != NULL ? reason : "applied");
		json_decref(object);
		json_decref(patch);
		json_decref(result);
	}
}

static bool is_marked(void *arg, json_t *condition)
{
	return json_is_true(json_object_get(condition, "x"));
}

static void operators_combine_conditions(void **state)
{
	static const struct {
		const char *operands;
		bool results[3];
	} rows[] = {
		{ "[]", { true, false, true } },
		{ "[{'x':true},{'x':true}]", { true, true, false } },
		{ "[{},{'x':true}]", { false, true, false } },
		{ "[{},{}]", { false, false, true } },
		{ "[{'operator':'NOT','conditions':[{}]}]", { true, true, false } },
	};
	static const char *const operators[] = { "AND", "OR", "NOT" };

	for (size_t i = 0; i < COUNT(rows) * 3; i++) {
		json_t *filter = json_pack("{s:s, s:o}", "operator", operators[i % 3], "conditions",
		                           parse(rows[i / 3].operands));

		assert_int_equal(jmap_filter_matches(filter, is_marked, NULL), rows[i / 3].results[i % 3]);
		json_decref(filter);
	}
}

static void a_filter_has_a_limited_size(void **state)
{
	struct jmap_query_error e;
	json_t *filter = json_object();

	for (int nodes = 1; nodes <= JMAP_MAX_FILTER_NODES; nodes++) {
		assert_true(jmap_filter_check(filter, &e));
		filter = json_pack("{s:s, s:[o]}", "operator", "NOT", "conditions", filter);
	}
	assert_false(jmap_filter_check(filter, &e));
	assert_string_equal(e.type, "unsupportedFilter");
	json_decref(filter);
}

static void collations_order_text(void **state)
{
	static const struct {
		enum jmap_collation collation;
		const char *a, *b;
		int order;
	} rows[] = {
		{ JMAP_OCTET, "B", "a", -1 },
		{ JMAP_ASCII_CASEMAP, "B", "a", 1 },
		{ JMAP_ASCII_CASEMAP, "a", "_", -1 },
		{ JMAP_ASCII_CASEMAP, "\u00c4", "\u00e4", -1 },
		{ JMAP_UNICODE_CASEMAP, "\u00c4", "\u00e4", 0 },
		{ JMAP_UNICODE_CASEMAP, "\u00e4", "B", -1 },
	};

	for (size_t i = 0; i < COUNT(rows); i++) {
		struct buffer a = { 0 }, b = { 0 };
		int order;

		jmap_collation_key(rows[i].collation, bytes_of(rows[i].a), &a);
		jmap_collation_key(rows[i].collation, bytes_of(rows[i].b), &b);
		order = bytes_compare(buffer_bytes(&a), buffer_bytes(&b));
		assert_int_equal((order > 0) - (order < 0), rows[i].order);
		buffer_fini(&a);
		buffer_fini(&b);
	}
}

/* There are 20,000 results, and the anchor "a" is the sixth. */
static void arguments_select_a_window(void **state)
{
	static const struct {
		const char *arguments, *error;
		size_t position, count;
	} rows[] = {
		{ "{}", NULL, 0, JMAP_MAX_QUERY_IDS },
		{ "{'limit':0,'filter':null,'sort':null,'anchor':null}", NULL, 0, 0 },
		{ "{'position':3,'limit':2,'anchorOffset':7}", NULL, 3, 2 },
		{ "{'position':-3}", NULL, 19997, 3 },
		{ "{'position':-9007199254740991,'limit':1}", NULL, 0, 1 },
		{ "{'position':20001}", NULL, 20001, 0 },
		{ "{'anchor':'a','position':9,'anchorOffset':-1,'limit':2}", NULL, 4, 2 },
		{ "{'anchor':'a','anchorOffset':-6,'limit':2}", NULL, 0, 2 },
		{ "{'anchor':'a','anchorOffset':9007199254740991}", NULL, JMAP_MAX_INT, 0 },
		{ "{'anchor':'b'}", "anchorNotFound", 0, 0 },
		{ "{'limit':-1}", "invalidArguments", 0, 0 },
		{ "{'position':1.5}", "invalidArguments", 0, 0 },
		{ "{'anchor':1}", "invalidArguments", 0, 0 },
		{ "{'calculateTotal':1}", "invalidArguments", 0, 0 },
		{ "{'filter':[]}", "invalidArguments", 0, 0 },
		{ "{'filter':{'operator':'XOR','conditions':[]}}", "invalidArguments", 0, 0 },
		{ "{'filter':{'operator':'OR'}}", "invalidArguments", 0, 0 },
		{ "{'filter':{'operator':'OR','conditions':[null]}}", "invalidArguments", 0, 0 },
		{ "{'filter':{'operator':'OR','conditions':[],'name':'a'}}", "invalidArguments", 0, 0 },
		{ "{'sort':{}}", "invalidArguments", 0, 0 },
		{ "{'sort':['name']}", "invalidArguments", 0, 0 },
		{ "{'sort':[{'property':'a','isAscending':'no'}]}", "invalidArguments", 0, 0 },
		{ "{'sort':[{'property':'a','collation':'i;basic'}]}", "unsupportedSort", 0, 0 },
	};

	for (size_t i = 0; i < COUNT(rows); i++) {
		json_t *arguments = parse(rows[i].arguments);
		struct jmap_query_error e = { "none", "" };
		struct jmap_window w = { 0 };
		struct jmap_query q;

		if (jmap_query_read(arguments, &q, &e))
			(void)jmap_query_window(&q, 20000, bytes_equal_str(q.anchor, "a") ? 5 : 20000, &w, &e);
		if (strcmp(e.type, rows[i].error != NULL ? rows[i].error : "none") != 0 ||
		    w.position != rows[i].position || w.count != rows[i].count)
			fail_msg("%s: %s, %zu from %zu", rows[i].arguments, e.type, w.count, w.position);
		json_decref(arguments);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(patches_are_applied_or_rejected), cmocka_unit_test(operators_combine_conditions),
		cmocka_unit_test(a_filter_has_a_limited_size),     cmocka_unit_test(collations_order_text),
		cmocka_unit_test(arguments_select_a_window),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
