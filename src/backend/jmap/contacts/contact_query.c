/* contact_query.c - the filter and the sort keys of ContactCard/query (RFC 9610 section 3.3). Cards are read one at a
 * time, and only the properties that the query needs are converted. */
#include <string.h>

#include "contacts_private.h"
#include "jmap_json.h"
#include "jmap_query.h"
#include "jmap_terms.h"
#include "mime_loose.h"
#include "reading_private.h"
#include "words.h"

#define MAX_CONTACT_TERMS 100 /* words and phrases of one filter */

/* Members whose values are codes or data, and are not searched. */
#define UNSEARCHED_MEMBERS "@type kind level mediaType blobId vCardName vCardParams organizationId"
#define TEXT_PROPERTIES \
	"name nicknames organizations titles emails phones onlineServices addresses notes personalInfo links keywords"

static const struct contact_condition {
	const char *name;
	enum { IN_BOOK, IS_EQUAL, HAS_KEY, IS_BEFORE, IS_AFTER, HAS_TEXT } test;
	const char *properties;
	const char *component; /* of the name; NULL: all text of the properties */
} contact_conditions[] = {
	{ "inAddressBook", IN_BOOK, "addressBookIds", NULL },
	{ "uid", IS_EQUAL, "uid", NULL },
	{ "kind", IS_EQUAL, "kind", NULL },
	{ "hasMember", HAS_KEY, "members", NULL },
	{ "createdBefore", IS_BEFORE, "created", NULL },
	{ "createdAfter", IS_AFTER, "created", NULL },
	{ "updatedBefore", IS_BEFORE, "updated", NULL },
	{ "updatedAfter", IS_AFTER, "updated", NULL },
	{ "text", HAS_TEXT, TEXT_PROPERTIES, NULL },
	{ "name", HAS_TEXT, "name", NULL },
	{ "name/given", HAS_TEXT, "name", "given" },
	{ "name/surname", HAS_TEXT, "name", "surname" },
	{ "name/surname2", HAS_TEXT, "name", "surname2" },
	{ "nickname", HAS_TEXT, "nicknames", NULL },
	{ "organization", HAS_TEXT, "organizations", NULL },
	{ "email", HAS_TEXT, "emails", NULL },
	{ "phone", HAS_TEXT, "phones", NULL },
	{ "onlineService", HAS_TEXT, "onlineServices", NULL },
	{ "address", HAS_TEXT, "addresses", NULL },
	{ "note", HAS_TEXT, "notes", NULL },
};
#define CONTACT_CONDITION_COUNT (sizeof(contact_conditions) / sizeof(*contact_conditions))

struct contact_search {
	struct call *call;
	const char *wanted; /* the properties to read */
	json_t *terms;      /* a condition's text -> an array of its terms, folded */
	size_t term_count;

	/* Of the current card. */
	json_t *object;
	struct buffer texts[CONTACT_CONDITION_COUNT]; /* folded; empty until they are needed */
};

static const struct contact_condition *find_contact_condition(struct bytes name)
{
	for (size_t i = 0; i < CONTACT_CONDITION_COUNT; i++) {
		if (bytes_equal_str(name, contact_conditions[i].name))
			return &contact_conditions[i];
	}
	return NULL;
}

bool contact_check_condition(struct call *c, json_t *condition)
{
	const char *names = "";
	int64_t time;

	for (void *it = json_object_iter(condition); it != NULL; it = json_object_iter_next(condition, it)) {
		const struct contact_condition *row = find_contact_condition(jmap_iter_key(it));

		if (row == NULL)
			break;
		if ((row->test == IS_BEFORE || row->test == IS_AFTER) &&
		    !jmap_read_date(json_object_iter_value(it), &time, NULL))
			return call_fail(c, "invalidArguments", "the condition \"%s\" must be a UTCDate", row->name);
		names = arena_printf(&c->task.arena, "%s %s", names, row->name);
	}
	return type_check_condition(c, condition, names, "");
}

/* ---- preparing ---- */

static void want_contact_properties(struct contact_search *s, struct bytes names)
{
	for (struct bytes name; words_next(&names, &name);) {
		if (!bytes_has_word(bytes_of(s->wanted), name))
			s->wanted = arena_printf(&s->call->task.arena, "%s %.*s", s->wanted, BYTES_FMT(name));
	}
}

static json_t *split_contact_terms(struct contact_search *s, struct bytes text)
{
	const bool needs_words = mime_has_words(text);
	struct buffer key = { 0 };
	json_t *terms = json_array();

	for (struct bytes term; jmap_next_term(&text, needs_words, &s->call->task.arena, &term);) {
		buffer_clear(&key);
		mime_loose_key(term, &key);
		(void)json_array_append_new(terms, jmap_string(buffer_bytes(&key)));
	}
	s->term_count += json_array_size(terms);
	buffer_fini(&key);
	return terms;
}

static bool prepare_contact_condition(void *arg, json_t *condition)
{
	struct contact_search *s = arg;

	for (void *it = json_object_iter(condition); it != NULL; it = json_object_iter_next(condition, it)) {
		const struct contact_condition *row = find_contact_condition(jmap_iter_key(it));
		const struct bytes text = jmap_bytes(json_object_iter_value(it));

		want_contact_properties(s, bytes_of(row->properties));
		if (row->test == HAS_TEXT)
			jmap_set_member(s->terms, text, split_contact_terms(s, text));
	}
	return s->term_count <= MAX_CONTACT_TERMS ||
	       call_fail(s->call, "unsupportedFilter", "the filter has more than %d words", MAX_CONTACT_TERMS);
}

/* ---- testing ---- */

static void add_searched_text(struct buffer *to, struct bytes text)
{
	(void)mime_fold_key(text, BYTES_NONE, to);
	buffer_add_u8(to, '\x7f'); /* so that no phrase spans two values */
}

static void add_searched_values(struct buffer *to, json_t *value)
{
	if (json_is_string(value))
		add_searched_text(to, jmap_bytes(value));
	for (size_t i = 0; i < json_array_size(value); i++)
		add_searched_values(to, json_array_get(value, i));
	for (void *it = json_object_iter(value); it != NULL; it = json_object_iter_next(value, it)) {
		if (!bytes_has_word(BYTES_LIT(UNSEARCHED_MEMBERS), jmap_iter_key(it)))
			add_searched_values(to, json_object_iter_value(it));
	}
}

/* The first value of KIND in the name of OBJECT from the component *AT on; NULL if there is none. */
static json_t *next_name_component(const json_t *object, struct bytes kind, size_t *at)
{
	const json_t *components = json_object_get(json_object_get(object, "name"), "components");

	while (*at < json_array_size(components)) {
		const json_t *component = json_array_get(components, (*at)++);

		if (bytes_equal(json_get_bytes(component, "kind"), kind))
			return json_object_get(component, "value");
	}
	return NULL;
}

static void collect_searched_text(const json_t *object, const struct contact_condition *row, struct buffer *to)
{
	struct bytes names = bytes_of(row->properties), name;
	json_t *value;
	size_t at = 0;

	buffer_add_u8(to, '\n');
	while (row->component != NULL && (value = next_name_component(object, bytes_of(row->component), &at)) != NULL)
		add_searched_values(to, value);
	while (row->component == NULL && words_next(&names, &name)) {
		value = jmap_get_member(object, name);
		add_searched_values(to, value);
		for (void *it = bytes_equal_str(name, "keywords") ? json_object_iter(value) : NULL; it != NULL;
		     it = json_object_iter_next(value, it))
			add_searched_text(to, jmap_iter_key(it));
	}
}

static bool contact_has_terms(struct contact_search *s, const struct contact_condition *row, const json_t *terms)
{
	struct buffer *text = &s->texts[row - contact_conditions];

	if (text->n == 0)
		collect_searched_text(s->object, row, text);
	for (size_t i = 0; i < json_array_size(terms); i++) {
		if (!mime_loose_contains(buffer_bytes(text), jmap_bytes(json_array_get(terms, i))))
			return false;
	}
	return true;
}

static bool test_contact_property(struct contact_search *s, const struct contact_condition *row, const json_t *given)
{
	const json_t *value = json_object_get(s->object, row->properties);
	const struct bytes text = jmap_bytes(given);
	int64_t time, limit;

	switch (row->test) {
	case IN_BOOK:
		return jmap_get_member(value, jmap_resolve_id(s->call, text)) != NULL;
	case IS_EQUAL:
		return value != NULL ? json_equal(value, given) : bytes_equal_str(text, "individual");
	case HAS_KEY:
		return jmap_get_member(value, text) != NULL;
	case HAS_TEXT:
		return contact_has_terms(s, row, jmap_get_member(s->terms, text));
	default:
		return jmap_read_date(value, &time, NULL) && jmap_read_date(given, &limit, NULL) &&
		       (time < limit) == (row->test == IS_BEFORE);
	}
}

static bool test_contact_condition(void *arg, json_t *condition)
{
	for (void *it = json_object_iter(condition); it != NULL; it = json_object_iter_next(condition, it)) {
		if (!test_contact_property(arg, find_contact_condition(jmap_iter_key(it)), json_object_iter_value(it)))
			return false;
	}
	return true;
}

/* A new object with the id of OBJECT and the keys by which Q sorts it. Only the start of a long key counts. */
static json_t *contact_sort_keys(const json_t *object, const struct jmap_query *q)
{
	json_t *keys = json_pack("{s:O}", "id", json_object_get(object, "id"));

	for (size_t i = 0; i < q->sort_count; i++) {
		const struct bytes property = q->sort[i].property, kind = bytes_from(property, sizeof("name/") - 1);
		const json_t *value = jmap_get_member(object, property);

		if (bytes_starts(property, BYTES_LIT("name/")))
			value = next_name_component(object, kind, &(size_t){ 0 });
		if (json_is_string(value))
			jmap_set_member(keys, property, jmap_string(bytes_sub(jmap_bytes(value), 0, 200)));
	}
	return keys;
}

json_t *contact_select(struct call *c, const struct jmap_query *q)
{
	struct contact_search s = { .call = c, .wanted = "id", .terms = call_keep(c, json_object()) };
	const struct contacts *all = contacts_with_cards(c);
	json_t *found = call_keep(c, json_array());

	if (all == NULL || !jmap_filter_each(q->filter, prepare_contact_condition, &s))
		return NULL;
	for (size_t i = 0; i < q->sort_count; i++)
		want_contact_properties(&s, bytes_sub(q->sort[i].property, 0, bytes_find(q->sort[i].property, '/')));
	for (size_t i = 0; i < all->card_count && reading_may_continue(c, 0, 0) && !call_has_failed(c); i++) {
		s.object = contact_object(c, &all->cards[i], s.wanted);
		if (s.object != NULL && jmap_filter_matches(q->filter, test_contact_condition, &s))
			(void)json_array_append_new(found, contact_sort_keys(s.object, q));
		json_decref(s.object);
		for (size_t k = 0; k < CONTACT_CONDITION_COUNT; k++)
			buffer_clear(&s.texts[k]);
	}
	for (size_t k = 0; k < CONTACT_CONDITION_COUNT; k++)
		buffer_fini(&s.texts[k]);
	return call_has_failed(c) ? NULL : json_incref(found);
}
