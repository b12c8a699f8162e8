/* search_snippet.c - SearchSnippet/get (RFC 8621 section 5). A message that cannot be read has null snippets. */
#include "email_search.h"

#include "body_suspect.h"
#include "jmap_body.h"
#include "mime_loose.h"
#include "mime_raw.h"
#include "mime_snippet.h"

#define SNIPPET_MAX_EMAILS 500
#define SNIPPET_MAX_PREVIEW_BYTES 255
#define SNIPPET_MAX_READ_BYTES (1u << 20) /* of a message; if only its subject is marked, a BODY_BLOCK is read */

/* The folded strings of a filter that a match contains. */
struct snippet_terms {
	struct bytes in_subject[EMAIL_FILTER_MAX_TERMS], in_body[EMAIL_FILTER_MAX_TERMS];
	size_t subject_count, body_count;
	struct arena *arena;
};

struct snippet_source {
	json_t *id;
	struct body_handle body;
	uint64_t size;
	bool has_body;
};

static void add_snippet_keys(struct snippet_terms *t, const struct search_key *k, bool is_negated)
{
	for (; k != NULL; k = k->next) {
		struct buffer key = { 0 }, words = { 0 };
		struct bytes term;

		add_snippet_keys(t, k->children, is_negated != (k->type == SEARCH_NOT));
		if (is_negated || k->string.n == 0)
			continue;
		mime_loose_key(k->string, &key);
		mime_add_words(buffer_bytes(&key), &words);
		buffer_fini(&key);
		term = arena_adopt(t->arena, &words);
		if (k->type == SEARCH_TEXT || bytes_equal_nocase_str(k->field, "Subject"))
			t->in_subject[t->subject_count++] = term;
		if (k->type != SEARCH_HEADER)
			t->in_body[t->body_count++] = term;
	}
}

static void add_snippet_conditions(struct snippet_terms *t, const struct email_condition *c, bool is_negated)
{
	for (; c != NULL; c = c->next) {
		add_snippet_conditions(t, c->operands, is_negated != c->is_negated);
		add_snippet_keys(t, c->key, is_negated != c->is_negated);
	}
}

/* Fill SOURCES, and add the other IDS to NOT_FOUND. The ledger is closed afterwards. */
static bool find_snippet_sources(struct call *c, json_t *ids, struct snippet_source *sources, size_t *count_r,
                                 json_t *not_found)
{
	struct email_finder finder = { .call = c, .ledger = jmap_ledger(c) };

	*count_r = 0;
	if (finder.ledger == NULL || (finder.view = call_view(c)) == NULL)
		return false;
	for (size_t i = 0; i < json_array_size(ids) && !call_has_failed(c); i++) {
		struct snippet_source source = { .id = json_array_get(ids, i) };
		const uint32_t email = ledger_find_email(finder.ledger, jmap_bytes(source.id));
		struct message m;
		struct fault why;

		if (email == 0 || email_finder_get(&finder, email, &m) != BLOB_FOUND) {
			(void)json_array_append(not_found, source.id);
			continue;
		}
		source.has_body = body_of(finder.view, &m, &source.body, &why) == BODY_OK;
		source.size = m.size;
		sources[(*count_r)++] = source;
	}
	email_finder_end(&finder);
	jmap_close_ledger(c);
	return !call_has_failed(c);
}

static uint64_t snippet_read_bytes(const struct snippet_terms *t)
{
	return t->body_count > 0 ? SNIPPET_MAX_READ_BYTES : BODY_BLOCK;
}

/* Each term is sought in all that is read. */
static bool check_snippet_work(struct call *c, const struct snippet_terms *t, const struct snippet_source *sources,
                               size_t count)
{
	const size_t terms = t->body_count > t->subject_count ? t->body_count : t->subject_count;
	uint64_t bytes = 0;

	for (size_t i = 0; i < count; i++)
		bytes += sources[i].size < snippet_read_bytes(t) ? sources[i].size : snippet_read_bytes(t);
	return bytes * terms <= JMAP_MAX_READ_BYTES ||
	       call_fail(c, "requestTooLarge", "these emails are too large for so many words: ask for fewer");
}

static json_t *new_search_snippet(const struct call *c, const struct snippet_terms *t,
                                  const struct snippet_source *source)
{
	const struct body_range range = { 0, snippet_read_bytes(t) };
	json_t *subject = NULL, *preview = NULL;
	struct buffer message = { 0 }, html = { 0 };
	struct arena a = { 0 };
	const struct body_handle none = { 0 };
	struct body_scope scope;
	struct fault why;

	if (body_enter(&scope, source->has_body ? &source->body : &none, WAITS_FOR_ANYTHING) && source->has_body &&
	    t->subject_count + t->body_count > 0 &&
	    body_read_blocking(&source->body, range, &message, &why) == BODY_OK) {
		if (mime_subject_snippet(mime_raw_header(buffer_bytes(&message), &c->task.user.server->mime_limits, &a),
		                         t->in_subject, t->subject_count, &html))
			subject = jmap_string(buffer_bytes(&html));
		buffer_clear(&html);
		if (t->body_count > 0 && mime_body_snippet(buffer_bytes(&message), &c->task.user.server->mime_limits,
		                                           t->in_body, t->body_count, SNIPPET_MAX_PREVIEW_BYTES, &html))
			preview = jmap_string(buffer_bytes(&html));
	}
	body_leave(&scope);
	buffer_fini(&message);
	buffer_fini(&html);
	arena_fini(&a);
	return json_pack("{s:O, s:o?, s:o?}", "emailId", source->id, "subject", subject, "preview", preview);
}

static bool read_snippet_terms(struct call *c, struct snippet_terms *t)
{
	json_t *filter = json_object_get(c->head.arguments, "filter");
	struct email_search s = { .call = c, .query.filter = jmap_is_null(filter) ? NULL : filter };
	struct jmap_query_error e;

	if (!jmap_filter_check(filter, &e))
		return call_fail(c, e.type, "%s", e.text);
	if (!email_filter_read(&s))
		return false;
	add_snippet_conditions(t, s.filter, false);
	return true;
}

bool jmap_search_snippet_get(struct call *c)
{
	struct snippet_terms terms = { .arena = &c->task.arena };
	json_t *ids = NULL, *list, *not_found = call_keep(c, json_array());
	struct snippet_source *sources;
	size_t count;

	if (!call_allow_arguments(c, "filter emailIds") || !read_snippet_terms(c, &terms) ||
	    !jmap_ids_argument(c, "emailIds", SNIPPET_MAX_EMAILS, &ids))
		return false;
	if (ids == NULL)
		return call_fail(c, "invalidArguments", "\"emailIds\" is missing");
	sources = arena_array(&c->task.arena, json_array_size(ids) + 1, sizeof(*sources));
	if (!find_snippet_sources(c, ids, sources, &count, not_found) || !check_snippet_work(c, &terms, sources, count))
		return false;
	list = call_keep(c, json_array());
	for (size_t i = 0; i < count; i++) {
		if (!email_search_is_wanted(c))
			return false;
		(void)json_array_append_new(list, new_search_snippet(c, &terms, &sources[i]));
	}
	return call_respond(c, NULL,
	                    json_pack("{s:O, s:O?}", "list", list, "notFound",
	                              json_array_size(not_found) > 0 ? not_found : NULL));
}
