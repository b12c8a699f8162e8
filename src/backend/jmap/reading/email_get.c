/* email_get.c - Email/get (RFC 8621 section 4.2), in three passes that each release what the next does not need: the
 * metadata from the ledger, then the summaries from a view, then the bodies, if any are necessary.
 * The outlines of large messages are cached with the columns, so that their attachments are read and decoded once. */
#include "body_suspect.h"
#include "jmap_json.h"
#include "json.h"
#include "mime_raw.h"
#include "reading_private.h"
#include "words.h"

struct wanted_email {
	struct bytes id;
	bool is_found;
	struct message message;
	struct {
		size_t at, size;
	} metadata, content;  /* its pieces of the getter's text */
	enum email_need need; /* by the last pass */
	struct body_handle body;
	uint64_t header_size;
	struct email_source source;
};

struct email_getter {
	struct call *call;
	struct email_writer writer;
	struct wanted_email *emails;
	size_t count;
	struct buffer text; /* the members that the first two passes have written; content begins with a comma */
	struct buffer response;
};

/* Replaces a message that must not be decoded, so that it is still listed. Its blob remains the original. */
static struct email_source left_out_source(void)
{
	return (struct email_source){
		.message = BYTES_LIT("Subject: (This message cannot be displayed, but it can be downloaded)\r\n\r\n"),
		.blob_id = BYTES_LIT("none")
	};
}

static bool charge_email_writer(void *call, size_t bytes)
{
	return call_charge(call, CALL_MEMORY_RESPONSE, bytes);
}

bool reading_begin_emails(struct call *c, bool is_get, struct buffer *to, struct email_writer *w_r)
{
	struct email_request *request = arena_alloc(&c->task.arena, sizeof(*request));
	const char *why = email_request_read(c->head.arguments, is_get, &c->task.arena, request);

	*w_r = (struct email_writer){ .request = request,
		                      .limits = &c->backend->mail.mime_limits,
		                      .to = to,
		                      .max_bytes = JMAP_MAX_RESPONSE_BYTES,
		                      .max_work = JMAP_MAX_READ_BYTES,
		                      .may_use = charge_email_writer,
		                      .arg = c };
	return why == NULL || call_fail(c, "invalidArguments", "%s", why);
}

bool reading_write_content(struct call *c, struct email_writer *w, const struct email_source *s)
{
	const struct suspect unnamed = { .size = s->message.n + w->max_bytes / 4 };
	struct suspect_scope scope;
	bool fits;

	suspect_enter(&scope, &unnamed, WAITS_FOR_LOCKS);
	fits = email_write_content(w, s);
	suspect_leave(&scope);
	if (!fits)
		return call_fail(c, "requestTooLarge",
		                 "the call would return more than %u bytes, or read more than %u: ask for less",
		                 JMAP_MAX_RESPONSE_BYTES, JMAP_MAX_READ_BYTES);
	return reading_may_continue(c, w->work, w->to->n);
}

/* ---- the ledger ---- */

void reading_add_mailboxes(struct buffer *to, const struct ledger *l, const struct ledger_email *email,
                           const char *suffix)
{
	struct map seen = { 0 }; /* a folder can have several copies */
	const bool has_several = ledger_copy(l, email->copies)->next != 0;

	for (uint32_t i = email->copies; i != 0; i = ledger_copy(l, i)->next) {
		if (has_several && map_put_u64(&seen, ledger_copy(l, i)->folder, to) != NULL)
			continue;
		reading_add_id(to, bytes_of(l->folders[ledger_copy(l, i)->folder].id));
		buffer_add_str(to, suffix);
	}
	map_fini(&seen);
}

static void write_keyword_set(struct buffer *to, struct bytes keywords)
{
	struct bytes keyword;

	buffer_add_u8(to, '{');
	while (words_next(&keywords, &keyword)) {
		reading_add_id(to, keyword);
		buffer_add_str(to, ":true");
	}
	buffer_add_u8(to, '}');
}

static void write_email_metadata(struct buffer *to, const struct ledger *l, const struct ledger_email *email,
                                 enum email_property_kind kind)
{
	char thread[LEDGER_THREAD_ID_MAX];
	json_t *date;

	switch (kind) {
	case EMAIL_ID:
		json_add_text(to, bytes_of(email->id));
		break;
	case EMAIL_BLOB_ID:
		buffer_addf(to, "\"%c%s\"", BLOB_OF_EMAIL, email->id);
		break;
	case EMAIL_THREAD_ID:
		ledger_thread_id(l, email->thread, thread);
		json_add_text(to, bytes_of(thread));
		break;
	case EMAIL_MAILBOX_IDS:
		buffer_add_u8(to, '{');
		reading_add_mailboxes(to, l, email, ":true");
		buffer_add_u8(to, '}');
		break;
	case EMAIL_KEYWORDS:
		write_keyword_set(to, ledger_keywords(l, email->keywords));
		break;
	case EMAIL_SIZE:
		buffer_add_u64(to, email->size);
		break;
	default:
		date = jmap_date(email->received, 0);
		jmap_json_write(to, date);
		json_decref(date);
	}
}

/* IDS is NULL for all emails. */
static bool list_wanted_emails(struct email_getter *g, struct ledger *l, const json_t *ids)
{
	struct arena *a = &g->call->task.arena;
	struct ledger_walk all;

	g->count = ids != NULL ? json_array_size(ids) : l->live_emails;
	if (ids == NULL)
		ledger_by_arrival(l, 0, true, &all);
	if (g->count > JMAP_MAX_GET)
		return call_fail(g->call, "requestTooLarge", "the account has more than %d emails: ask for their ids",
		                 JMAP_MAX_GET);
	g->emails = arena_array(a, g->count, sizeof(*g->emails));
	for (size_t i = 0; i < g->count; i++)
		g->emails[i].id = ids != NULL ? jmap_bytes(json_array_get(ids, i))
		                              : arena_copy(a, bytes_of(ledger_email(l, ledger_next_email(&all))->id));
	return true;
}

static bool use_email_ledger(struct email_getter *g, struct email_finder *f, struct wanted_email *e)
{
	const struct email_request *r = g->writer.request;
	const uint32_t index = ledger_find_email(f->ledger, e->id);
	const enum blob_result result = index == 0                       ? BLOB_NOT_FOUND
	                                : r->need == EMAIL_NEEDS_NOTHING ? BLOB_FOUND
	                                                                 : email_finder_get(f, index, &e->message);

	e->is_found = result == BLOB_FOUND;
	if (!e->is_found)
		return result != BLOB_FAILED;
	e->metadata.at = g->text.n;
	buffer_add_u8(&g->text, '{');
	for (size_t i = 0; i < r->metadata.count; i++) {
		email_write_key(&g->text, &r->metadata.at[i]);
		write_email_metadata(&g->text, f->ledger, ledger_email(f->ledger, index), r->metadata.at[i].kind);
	}
	e->metadata.size = g->text.n - e->metadata.at;
	return reading_may_continue(g->call, 0, g->text.n);
}

/* ---- summaries ---- */

static bool use_email_summary(struct email_getter *g, struct store_view *v, struct wanted_email *e)
{
	struct bytes structure;
	enum blob_result result;
	struct fault why;

	e->need = store_view_summary(v, &e->message, &structure, &why) == STORE_OK
	                  ? email_source_of_summary(g->writer.request, structure, &e->source, &e->header_size)
	                  : EMAIL_NEEDS_MESSAGE;
	if (e->need == EMAIL_NEEDS_NOTHING) {
		struct body_scope scope;
		bool ok;

		if (!body_enter_message(&scope, v, &e->message))
			e->source = left_out_source();
		e->content.at = g->text.n;
		ok = reading_write_content(g->call, &g->writer, &e->source);
		e->content.size = g->text.n - e->content.at;
		body_leave(&scope);
		return ok;
	}
	e->source.preview = arena_copy(&g->call->task.arena, e->source.preview);
	e->source.structure = BYTES_NONE; /* it ends with the view */
	result = jmap_body_of(g->call, v, &e->message, &e->body);
	e->is_found = result == BLOB_FOUND;
	return result != BLOB_FAILED;
}

/* The first two passes. They share a view, so a message that the first has found is there for the second. */
static bool use_email_index(struct email_getter *g, const json_t *ids)
{
	struct call *c = g->call;
	struct ledger *l = jmap_ledger(c);
	struct email_finder f = { .call = c, .ledger = l };
	bool ok = l != NULL && list_wanted_emails(g, l, ids) && (f.view = call_view(c)) != NULL;

	if (!ok)
		return false;
	jmap_list_begin(c, &g->response, LEDGER_EMAIL);
	for (size_t i = 0; ok && i < g->count; i++)
		ok = use_email_ledger(g, &f, &g->emails[i]);
	jmap_close_ledger(c);
	for (size_t i = 0; ok && g->writer.request->need != EMAIL_NEEDS_NOTHING && i < g->count; i++)
		ok = !g->emails[i].is_found || use_email_summary(g, f.view, &g->emails[i]);
	email_finder_end(&f);
	return ok;
}

/* ---- bodies, and the response ---- */

/* Complete the source of E, which borrows from DATA. */
static bool read_wanted_email(struct email_getter *g, struct wanted_email *e, struct buffer *data)
{
	const bool is_header = e->need == EMAIL_NEEDS_HEADER;
	const enum blob_result result = jmap_body_read(g->call, &e->body,
	                                               is_header ? (struct body_range){ 0, e->header_size } : BODY_ALL,
	                                               data);

	g->writer.work += data->n;
	e->is_found = result == BLOB_FOUND;
	if (is_header)
		e->source.header = buffer_bytes(data);
	else
		e->source.message = data->n > 0 ? buffer_bytes(data) : BYTES_LIT("");
	return result != BLOB_FAILED;
}

/* The new column, held. NULL: the message has no outline. */
static struct column *cache_email_outline(struct email_getter *g, const struct wanted_email *e)
{
	struct email_outline *outline = email_outline_new(e->source.message, g->writer.limits);
	struct column *column;

	if (outline == NULL)
		return NULL;
	column = column_new(COLUMN_OUTLINE, e->body.id, e->body.hash);
	column->bytes = (uint8_t *)outline;
	column->size = sizeof(*column) + outline->memory;
	column_cache_put(&g->call->backend->mail.columns, column);
	return column;
}

/* Returns whether the outline in COLUMN, which may be NULL, replaces the message. */
static bool use_email_outline(struct email_getter *g, struct wanted_email *e, const struct column *column)
{
	const struct email_outline *outline = column != NULL ? (const void *)column->bytes : NULL;

	e->source.outline = outline;
	if (outline == NULL || (outline->incomplete_lists & g->writer.request->value_lists) != 0)
		return false;
	e->source.message = outline->message;
	g->writer.work += outline->message.n;
	return true;
}

/* The source of E borrows from DATA and from *COLUMN, which the caller releases. */
static bool load_wanted_email(struct email_getter *g, struct wanted_email *e, struct buffer *data,
                              struct column **column)
{
	e->source.blob_id = bytes_of(arena_printf(&g->call->task.arena, "%c%.*s", BLOB_OF_EMAIL, BYTES_FMT(e->id)));
	if (e->need == EMAIL_NEEDS_HEADER) {
		if (!read_wanted_email(g, e, data))
			return false;
		if (!mime_is_raw(e->source.header))
			return true;
		e->need = EMAIL_NEEDS_MESSAGE; /* for its charset */
		buffer_clear(data);
	}
	if (e->body.size < EMAIL_MIN_OUTLINED)
		return read_wanted_email(g, e, data);
	*column = column_cache_get(&g->call->backend->mail.columns, COLUMN_OUTLINE, e->body.id, e->body.hash);
	if (use_email_outline(g, e, *column))
		return true;
	if (!read_wanted_email(g, e, data))
		return false;
	if (e->is_found && *column == NULL && email_lists_sizes(g->writer.request)) {
		*column = cache_email_outline(g, e);
		(void)use_email_outline(g, e, *column);
	}
	return true;
}

static bool write_wanted_email(struct email_getter *g, struct wanted_email *e)
{
	const struct bytes text = buffer_bytes(&g->text);
	struct buffer data = { 0 };
	struct column *outline = NULL;
	struct body_scope scope;
	bool ok = true;

	if (!body_enter(&scope, &e->body, WAITS_FOR_ANYTHING))
		e->source = left_out_source();
	else if (e->need != EMAIL_NEEDS_NOTHING)
		ok = load_wanted_email(g, e, &data, &outline);
	if (e->is_found) {
		json_sep(&g->response);
		buffer_add(&g->response, bytes_sub(text, e->metadata.at, e->metadata.size));
		buffer_add(&g->response, bytes_sub(text, e->content.at, e->content.size));
		if (e->need != EMAIL_NEEDS_NOTHING)
			ok = reading_write_content(g->call, &g->writer, &e->source);
		buffer_add_u8(&g->response, '}');
	}
	body_leave(&scope);
	column_release(&outline);
	buffer_fini(&data);
	return ok && reading_may_continue(g->call, g->writer.work, g->response.n);
}

static bool respond_with_emails(struct email_getter *g)
{
	json_t *not_found = call_keep(g->call, json_array());

	g->writer.to = &g->response;
	for (size_t i = 0; i < g->count; i++) {
		if (g->emails[i].is_found && !write_wanted_email(g, &g->emails[i]))
			return false;
		if (!g->emails[i].is_found)
			(void)json_array_append_new(not_found, jmap_string(g->emails[i].id));
	}
	buffer_fini(&g->text); /* before the response is copied */
	return jmap_list_respond(g->call, &g->response, not_found);
}

bool jmap_email_get(struct call *c)
{
	struct email_getter g = { .call = c };
	json_t *ids = NULL;
	bool ok;

	if (!call_allow_arguments(c, "ids " EMAIL_REQUEST_ARGUMENTS) ||
	    !jmap_ids_argument(c, "ids", JMAP_MAX_GET, &ids) || !reading_begin_emails(c, true, &g.text, &g.writer))
		return false;
	ok = use_email_index(&g, ids) && respond_with_emails(&g);
	buffer_fini(&g.text);
	buffer_fini(&g.response);
	return ok;
}
