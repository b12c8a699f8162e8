/* email_filter.c - reads a filter (RFC 8621 section 4.4.1) into a tree of conditions in the call's arena. */
#include "chars.h"
#include "email_search.h"
#include "jmap_json.h"
#include "jmap_terms.h"
#include "mime_loose.h"

#define FILTER_MAX_TEXT_BYTES 4096
#define FILTER_MAX_KEYWORD_BYTES 255

static const struct filter_property {
	const char *name;
	enum email_test test;
	bool is_negated;
	enum search_type search; /* of FILTER_HAS_TEXT, as is the next */
	const char *fields;      /* NULL: the value names one */
} filter_properties[] = {
	{ .name = "inMailbox", .test = FILTER_IN_MAILBOX },
	{ .name = "inMailboxOtherThan", .test = FILTER_IN_OTHER_MAILBOX },
	{ .name = "before", .test = FILTER_BEFORE },
	{ .name = "after", .test = FILTER_BEFORE, .is_negated = true },
	{ .name = "minSize", .test = FILTER_SMALLER, .is_negated = true },
	{ .name = "maxSize", .test = FILTER_SMALLER },
	{ .name = "allInThreadHaveKeyword", .test = FILTER_ALL_IN_THREAD },
	{ .name = "someInThreadHaveKeyword", .test = FILTER_SOME_IN_THREAD },
	{ .name = "noneInThreadHaveKeyword", .test = FILTER_SOME_IN_THREAD, .is_negated = true },
	{ .name = "hasKeyword", .test = FILTER_HAS_KEYWORD },
	{ .name = "notKeyword", .test = FILTER_HAS_KEYWORD, .is_negated = true },
	{ .name = "hasAttachment", .test = FILTER_HAS_ATTACHMENT },
	{ "text", FILTER_HAS_TEXT, false, SEARCH_TEXT, "Subject From To Cc Bcc" },
	{ "from", FILTER_HAS_TEXT, false, SEARCH_HEADER, "From" },
	{ "to", FILTER_HAS_TEXT, false, SEARCH_HEADER, "To" },
	{ "cc", FILTER_HAS_TEXT, false, SEARCH_HEADER, "Cc" },
	{ "bcc", FILTER_HAS_TEXT, false, SEARCH_HEADER, "Bcc" },
	{ "subject", FILTER_HAS_TEXT, false, SEARCH_HEADER, "Subject" },
	{ "body", FILTER_HAS_TEXT, false, SEARCH_BODY, "" },
	{ "header", FILTER_HAS_TEXT, false, SEARCH_HEADER, NULL },
};

static bool reject_condition(struct email_search *s, const char *name, const char *expected)
{
	return call_fail(s->call, "invalidArguments", "\"%s\" must be %s", name, expected);
}

static struct email_condition *new_email_condition(struct email_search *s, enum email_test test)
{
	struct email_condition *c = arena_zalloc(&s->call->task.arena, sizeof(*c));

	c->test = test;
	return c;
}

static struct search_key *new_filter_key(struct email_search *s, enum search_type type, struct search_key *children)
{
	struct search_key *k = arena_zalloc(&s->call->task.arena, sizeof(*k));

	k->type = type;
	k->children = children;
	return k;
}

/* ---- operators ---- */

static struct search_key *key_with_negation(struct email_search *s, const struct email_condition *text)
{
	return text->is_negated ? new_filter_key(s, SEARCH_NOT, text->key) : text->key;
}

static void join_searches(struct email_search *s, enum search_type type, struct email_condition *to,
                          const struct email_condition *other)
{
	struct search_key **end;

	if (to->is_negated || to->key->type != type)
		to->key = new_filter_key(s, type, key_with_negation(s, to));
	to->is_negated = false;
	for (end = &to->key->children; *end != NULL; end = &(*end)->next)
		continue;
	*end = key_with_negation(s, other);
}

/* GROUP keeps a single text condition, and takes over the operands of a group of its own kind. */
static void add_filter_operand(struct email_search *s, struct email_condition *group, struct email_condition *c)
{
	struct email_condition **end = &group->operands;

	if (c->test == group->test && !c->is_negated) {
		for (struct email_condition *inner = c->operands, *next; inner != NULL; inner = next) {
			next = inner->next;
			add_filter_operand(s, group, inner);
		}
		return;
	}
	for (; *end != NULL; end = &(*end)->next) {
		if (c->test == FILTER_HAS_TEXT && (*end)->test == FILTER_HAS_TEXT) {
			join_searches(s, group->test == FILTER_ALL_OF ? SEARCH_AND : SEARCH_OR, *end, c);
			return;
		}
	}
	c->next = NULL;
	*end = c;
}

/* A group of one is its operand. */
static struct email_condition *simplified_group(struct email_condition *group)
{
	struct email_condition *only = group->operands;

	if (only == NULL || only->next != NULL)
		return group;
	only->is_negated = only->is_negated != group->is_negated;
	return only;
}

/* ---- texts ---- */

static bool add_search_term(struct email_search *s, struct email_condition *group, const struct search_key *model,
                            struct bytes term)
{
	struct email_condition *c = new_email_condition(s, FILTER_HAS_TEXT);

	if (++s->term_count > EMAIL_FILTER_MAX_TERMS)
		return call_fail(s->call, "unsupportedFilter", "the filter has more than %d words and phrases",
		                 EMAIL_FILTER_MAX_TERMS);
	c->key = new_filter_key(s, model->type, NULL);
	*c->key = *model;
	c->key->string = term;
	add_filter_operand(s, group, c);
	return true;
}

static bool is_visible_ascii(struct bytes text)
{
	return text.n > 0 && chars_are_visible_except(text, "");
}

static bool read_text_condition(struct email_search *s, const struct filter_property *p, const json_t *value,
                                struct email_condition *group)
{
	/* Programs use "header" to find ids, in which each character counts. */
	struct search_key model = { .type = p->search, .field = bytes_of(p->fields), .is_loose = p->fields != NULL };
	const unsigned terms_before = s->term_count;
	struct bytes text = jmap_bytes(value);
	bool needs_words;

	if (p->fields == NULL) {
		model.field = jmap_bytes(json_array_get(value, 0));
		text = json_array_size(value) == 1 ? BYTES_LIT("") : jmap_bytes(json_array_get(value, 1));
		if (json_array_size(value) > 2 || text.p == NULL || !is_visible_ascii(model.field) ||
		    bytes_find(model.field, ':') < model.field.n)
			return reject_condition(s, p->name, "an array with the name of a field and an optional text");
	}
	if (text.p == NULL)
		return reject_condition(s, p->name, "a string");
	if (text.n + model.field.n > FILTER_MAX_TEXT_BYTES)
		return call_fail(s->call, "unsupportedFilter", "\"%s\" is too long (limit: %d bytes)", p->name,
		                 FILTER_MAX_TEXT_BYTES);
	needs_words = model.is_loose && mime_has_words(text);
	for (struct bytes term; jmap_next_term(&text, needs_words, &s->call->task.arena, &term);) {
		if (!add_search_term(s, group, &model, term))
			return false;
	}
	/* An empty term tests that the field exists. */
	return p->fields != NULL || s->term_count > terms_before || add_search_term(s, group, &model, BYTES_LIT(""));
}

/* ---- other conditions ---- */

bool email_keyword_read(struct email_search *s, const char *name, const json_t *given, enum email_test test,
                        struct email_condition *to)
{
	const struct bytes keyword = jmap_bytes(given);
	uint8_t *lower;

	if (keyword.n > FILTER_MAX_KEYWORD_BYTES || !is_visible_ascii(keyword))
		return reject_condition(s, name, "a keyword of 1 to 255 visible ASCII characters");
	if (++s->keyword_count > EMAIL_SEARCH_MAX_KEYWORDS)
		return call_fail(s->call, "unsupportedFilter", "the filter and the sort test more than %d keywords",
		                 EMAIL_SEARCH_MAX_KEYWORDS);
	lower = arena_alloc(&s->call->task.arena, keyword.n);
	bytes_lower(lower, keyword);
	to->test = test;
	to->keyword = bytes_make(lower, keyword.n);
	s->is_mutable = true;
	s->uses_threads = s->uses_threads || test != FILTER_HAS_KEYWORD;
	return true;
}

static bool read_condition_value(struct email_search *s, const char *name, json_t *value, struct email_condition *c)
{
	switch (c->test) {
	case FILTER_IN_MAILBOX:
		s->is_mutable = true;
		c->mailboxes = value;
		return json_is_string(value) || reject_condition(s, name, "an id");
	case FILTER_IN_OTHER_MAILBOX:
		s->is_mutable = true;
		c->mailboxes = value;
		if (json_array_size(value) > JMAP_MAX_GET)
			return call_fail(s->call, "unsupportedFilter", "\"%s\" has more than %d ids", name,
			                 JMAP_MAX_GET);
		return jmap_is_string_list(value) || reject_condition(s, name, "an array of ids");
	case FILTER_BEFORE:
		return jmap_read_date(value, &c->number, NULL) || reject_condition(s, name, "a date in UTC");
	case FILTER_SMALLER:
		return jmap_read_int(value, 0, &c->number) ||
		       reject_condition(s, name, "an integer that is not negative");
	case FILTER_HAS_ATTACHMENT:
		c->fact = FACT_ATTACHMENT;
		c->is_negated = json_is_false(value);
		return json_is_boolean(value) || reject_condition(s, name, "true or false");
	default:
		return email_keyword_read(s, name, value, c->test, c);
	}
}

static bool read_filter_property(struct email_search *s, const char *name, json_t *value, struct email_condition *group)
{
	for (size_t i = 0; i < sizeof(filter_properties) / sizeof(filter_properties[0]); i++) {
		const struct filter_property *p = &filter_properties[i];
		struct email_condition *c;

		if (!bytes_equal_str(bytes_of(name), p->name))
			continue;
		if (json_is_null(value))
			return true;
		if (p->test == FILTER_HAS_TEXT)
			return read_text_condition(s, p, value, group);
		if (++s->test_count > EMAIL_FILTER_MAX_TESTS)
			return call_fail(s->call, "unsupportedFilter",
			                 "the filter has more than %d properties other than texts",
			                 EMAIL_FILTER_MAX_TESTS);
		c = new_email_condition(s, p->test);
		c->is_negated = p->is_negated;
		add_filter_operand(s, group, c);
		return read_condition_value(s, name, value, c);
	}
	return call_fail(s->call, "unsupportedFilter", "emails cannot be filtered by \"%.64s\"", name);
}

static struct email_condition *read_filter_node(struct email_search *s, json_t *node)
{
	const enum jmap_operator kind = jmap_filter_operator(node);
	struct email_condition *group = new_email_condition(s, kind == JMAP_OR || kind == JMAP_NOT ? FILTER_ANY_OF
	                                                                                           : FILTER_ALL_OF);
	const char *name;
	json_t *value;
	size_t i;

	group->is_negated = kind == JMAP_NOT;
	if (kind == JMAP_CONDITION) {
		json_object_foreach (node, name, value) {
			if (!read_filter_property(s, name, value, group))
				return NULL;
		}
		return simplified_group(group);
	}
	json_array_foreach (json_object_get(node, "conditions"), i, value) {
		struct email_condition *operand = read_filter_node(s, value);

		if (operand == NULL)
			return NULL;
		add_filter_operand(s, group, operand);
	}
	return simplified_group(group);
}

static bool number_searches(struct email_search *s, struct email_condition *c)
{
	for (; c != NULL; c = c->next) {
		if (!number_searches(s, c->operands))
			return false;
		if (c->test != FILTER_HAS_TEXT)
			continue;
		if (s->search_count == EMAIL_FILTER_MAX_SEARCHES)
			return call_fail(s->call, "unsupportedFilter",
			                 "the filter needs more than %d separate text searches",
			                 EMAIL_FILTER_MAX_SEARCHES);
		c->fact = FACT_FIRST_SEARCH + s->search_count;
		s->searches[s->search_count++] = c->key;
	}
	return true;
}

bool email_filter_read(struct email_search *s)
{
	s->filter = read_filter_node(s, s->query.filter);
	return s->filter != NULL && number_searches(s, s->filter);
}
