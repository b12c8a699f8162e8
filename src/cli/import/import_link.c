/* import_link.c - commands out, responses in as trees of values. The reader is lenient, as servers put all kinds of
 * bytes into atoms. A response that it cannot read fails the command, so that nothing is missed silently. */
#include "import_link.h"

#include "imap_lex.h"
#include "imap_response.h"
#include "imap_writer.h"
#include "words.h"

#define VALUE_DEPTH_MAX 16
#define VALUES_MAX 100000
#define LITERAL_PIECE (256u << 10)
#define RESPONSE_SLACK (16u << 20) /* beside the largest literal */

struct value_reader {
	struct cursor in;
	struct arena arena;
	size_t count;
};

bool import_is(const struct csync_value *v, const char *word)
{
	return bytes_equal_nocase_str(csync_text(v), word);
}

const struct csync_value *import_behind(const struct csync_value *v, size_t n)
{
	while (v != NULL && n-- > 0)
		v = v->next;
	return v;
}

const struct csync_value *import_first(const struct csync_value *list)
{
	return list == NULL ? NULL : list->first;
}

const struct csync_value *import_item(const struct csync_value *list, const char *key)
{
	const struct csync_value *v = import_first(list);

	while (v != NULL && !import_is(v, key))
		v = import_behind(v, 2);
	return import_behind(v, 1);
}

uint64_t import_number(const struct csync_value *v, uint64_t max)
{
	uint64_t n;

	return bytes_to_u64(csync_text(v), max, &n) ? n : 0;
}

static bool read_text_value(struct value_reader *r, struct csync_value *v)
{
	const uint8_t *start = r->in.p;
	struct fault ignored;

	if (*start == '"' || *start == '{')
		return imap_take_string(&r->in, &r->arena, &v->text, &ignored);
	while (!cursor_at_end(&r->in) && bytes_find(BYTES_LIT(" ()\r\n"), *r->in.p) == 5)
		r->in.p++;
	v->text = bytes_make(start, (size_t)(r->in.p - start));
	v->kind = import_is(v, "NIL") ? CSYNC_NIL : CSYNC_TEXT;
	return true;
}

static bool read_values(struct value_reader *r, struct csync_value *list, unsigned depth)
{
	list->kind = CSYNC_LIST;
	for (struct csync_value **at = &list->first;; at = &(*at)->next) {
		while (cursor_take(&r->in, ' ') || cursor_take(&r->in, '\r') || cursor_take(&r->in, '\n'))
			continue;
		if (cursor_at_end(&r->in))
			return depth == 0;
		if (cursor_take(&r->in, ')'))
			return depth > 0;
		if (depth == VALUE_DEPTH_MAX || ++r->count > VALUES_MAX)
			return false;
		*at = arena_zalloc(&r->arena, sizeof(**at));
		list->count++;
		if (!(cursor_take(&r->in, '(') ? read_values(r, *at, depth + 1) : read_text_value(r, *at)))
			return false;
	}
}

static bool is_status_response(const struct imap_response *r)
{
	return r->is_continuation || words_have(BYTES_LIT("OK NO BAD BYE"), r->word);
}

static bool hand_out_response(struct bytes line, const struct imap_response *head, import_answer_fn *answered,
                              void *arg)
{
	bool is_status = is_status_response(head);
	struct value_reader r = { .in = cursor_of(is_status ? head->code : bytes_from(line, 2)) };
	struct csync_value all = { 0 }, status = { .text = head->word, .next = &all };
	bool ok = read_values(&r, &all, 0);
	uint64_t number = 0;
	const struct csync_value *word =
		is_status ? &status : import_behind(all.first, bytes_to_u64(head->word, UINT32_MAX, &number));

	if (ok && word != NULL)
		answered(arg, number, word);
	arena_fini(&r.arena);
	return ok || is_status;
}

static bool read_link_literal(struct import_link *l, uint64_t n, struct fault *why)
{
	bool skips = n > l->literal_max;

	if (skips) {
		l->line.n = bytes_rfind(buffer_bytes(&l->line), '{');
		buffer_add_str(&l->line, "NIL");
		l->has_skipped = true;
	}
	while (n > 0) {
		size_t piece = n < LITERAL_PIECE ? (size_t)n : LITERAL_PIECE;

		if (!imap_asker_read(l->asker, piece, &l->line, why))
			return false;
		l->line.n -= skips ? piece : 0;
		n -= piece;
	}
	return true;
}

static bool read_link_response(struct import_link *l, struct imap_response *head_r, struct fault *why)
{
	buffer_clear(&l->line);
	for (;;) {
		size_t start = l->line.n, n;
		bool has_literal = false;
		uint64_t size;

		if (!imap_asker_read(l->asker, 0, &l->line, why))
			return false;
		if (!imap_response_parse(buffer_bytes(&l->line), head_r) || l->line.n > l->literal_max + RESPONSE_SLACK)
			return fault_set(why, FAULT_CLIENT, "the server's answer is not IMAP, or is too long");
		(void)imap_response_segment(bytes_from(buffer_bytes(&l->line), start), &n, &has_literal, &size);
		if (!has_literal || is_status_response(head_r))
			return true;
		if (!read_link_literal(l, size, why))
			return false;
	}
}

/* Send REST up to its next literal, of which *LITERAL bytes are due first. Behind the command, answer a challenge. */
static bool send_command_part(struct import_link *l, struct bytes *rest, uint64_t *literal, struct fault *why)
{
	struct bytes part = *rest;
	size_t due = (size_t)*literal, n;
	bool has_literal;

	if (rest->n == 0) {
		buffer_add_str(&l->sasl, "\r\n");
		part = buffer_bytes(&l->sasl);
		l->sasl.n = 0;
	} else if (l->is_source && imap_response_segment(bytes_from(*rest, due), &n, &has_literal, literal)) {
		part.n = due + n;
	}
	*rest = bytes_from(*rest, part.n);
	return imap_asker_write(l->asker, part, why);
}

static bool mentions(struct bytes text, const char *lower_case)
{
	return bytes_search_lower(text, bytes_of(lower_case)) < text.n;
}

/* Microsoft 365 sends "Request is throttled. Suggested Backoff Time: N milliseconds", Gmail a response code. The import
 * stores nothing at the source, so OVERQUOTA can only mean a limit on downloads. */
static void note_pause(struct import_link *l, const struct imap_response *r)
{
	const struct bytes label = BYTES_LIT("backoff time:");
	struct bytes behind = bytes_from(r->rest, bytes_search_lower(r->rest, label) + label.n), number;

	if (!l->is_source || !words_have(BYTES_LIT("NO BAD BYE"), r->word))
		return;
	if (words_next(&behind, &number))
		(void)bytes_to_u64(number, INT64_MAX, &l->pause_ms);
	if (l->pause_ms > 0 || words_have(BYTES_LIT("THROTTLED OVERQUOTA"), r->code) ||
	    mentions(r->rest, "request is throttled") || mentions(r->rest, "bandwidth limits"))
		l->pause = IMPORT_THROTTLED;
	else if (l->pause == IMPORT_NO_PAUSE &&
	         (words_have(BYTES_LIT("UNAVAILABLE INUSE"), r->code) || mentions(r->rest, "server unavailable")))
		l->pause = IMPORT_UNAVAILABLE;
}

void import_link_begin(struct import_link *l, const char *fmt, ...)
{
	va_list ap;

	buffer_clear(&l->command);
	buffer_addf(&l->command, "I%u ", ++l->tag);
	va_start(ap, fmt);
	buffer_vaddf(&l->command, fmt, ap);
	va_end(ap);
}

void import_link_add(struct import_link *l, struct bytes text)
{
	buffer_add_u8(&l->command, ' ');
	imap_write_string(&l->command, text, !l->is_source);
}

bool import_link_run(struct import_link *l, import_answer_fn *answered, void *arg, struct fault *why)
{
	const char *who = l->is_source ? "the source" : "the backend";
	struct imap_response r;
	struct bytes rest;
	uint64_t literal = 0;
	bool ok, is_readable = true;

	if (l->asker == NULL)
		return fault_set(why, FAULT_TRANSIENT, "the connection to %s is lost", who);
	l->has_skipped = false;
	l->pause = IMPORT_NO_PAUSE;
	l->pause_ms = 0;
	buffer_add_str(&l->command, "\r\n");
	rest = buffer_bytes(&l->command);
	ok = send_command_part(l, &rest, &literal, why);
	while (ok && read_link_response(l, &r, why)) {
		note_pause(l, &r);
		if (r.is_continuation)
			ok = send_command_part(l, &rest, &literal, why);
		else if (bytes_equal_nocase_str(r.word, "BYE"))
			ok = fault_set(why, FAULT_TRANSIENT, "%s says: BYE %.*s", who, BYTES_FMT(r.rest));
		else if (r.is_untagged)
			is_readable &= answered == NULL || hand_out_response(buffer_bytes(&l->line), &r, answered, arg);
		else if (import_number(&(struct csync_value){ .text = bytes_from(r.tag, 1) }, UINT32_MAX) != l->tag)
			ok = fault_set(why, FAULT_CLIENT, "%s sends a line that is no answer", who);
		else if (!bytes_equal_nocase_str(r.word, "OK"))
			return fault_set(why, FAULT_CLIENT, "%s says: %.*s", who, BYTES_FMT(r.rest));
		else
			return is_readable || fault_set(why, FAULT_CLIENT, "%s sends a malformed response", who);
	}
	imap_asker_free(&l->asker);
	return false;
}

bool import_link_said(const struct import_link *l, const char *code)
{
	struct imap_response r;

	return l->asker != NULL && imap_response_parse(buffer_bytes(&l->line), &r) &&
	       bytes_equal_nocase_str(r.code, code);
}

void import_link_close(struct import_link *l)
{
	imap_asker_free(&l->asker);
	buffer_fini(&l->command);
	buffer_fini(&l->line);
	buffer_fini(&l->sasl);
}
