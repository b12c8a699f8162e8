/* sieve_parts.c - the parts of the message: body (RFC 5173), foreverypart and extracttext (RFC 5703). */
#include "sieve_run_private.h"
#include "utf8.h"

static const struct mime_limits part_limits = { .parts = 10000, .depth = 100, .header = 1024 * 1024 };

/* Put PART and those within it into TO, unless that is NULL, from AT on. Returns the index behind them. */
static size_t list_parts(const struct mime_part *part, struct sieve_part *to, size_t at)
{
	size_t end = at + 1;

	for (const struct mime_part *child = part->children; child != NULL; child = child->next)
		end = list_parts(child, to, end);
	if (to != NULL)
		to[at] = (struct sieve_part){ .mime = part, .end = end };
	return end;
}

static size_t levels_of(const struct mime_part *part)
{
	size_t most = 0;

	for (const struct mime_part *child = part->children; child != NULL; child = child->next) {
		size_t levels = levels_of(child);

		most = levels > most ? levels : most;
	}
	return most + 1;
}

/* The parser reads the lines again at each level, so it may go only as deep as the steps reach. If that cuts it short,
 * they are used up. */
static const struct mime_part *parse_counted(struct sieve_state *r)
{
	struct mime_limits limits = part_limits;
	const struct mime_part *root;
	uint64_t lines = 1;

	for (struct bytes rest = r->in->message; rest.n > 0 && sieve_spend(r, 0); lines++)
		mime_take_line(&rest, NULL);
	if (r->steps / lines < limits.depth)
		limits.depth = (size_t)(r->steps / lines);
	root = mime_parse(r->in->message, &limits, r->arena);
	sieve_spend(r, lines * levels_of(root));
	return root;
}

size_t sieve_parts_end(struct sieve_state *r, size_t part)
{
	if (r->parts == NULL && sieve_spend(r, r->in->message.n / 16)) {
		const struct mime_part *root = parse_counted(r);
		size_t count = list_parts(root, NULL, 0);

		sieve_reserve(r, count * (sizeof(*root) + sizeof(*r->parts)));
		r->parts = arena_array(r->arena, count, sizeof(*r->parts));
		list_parts(root, r->parts, 0);
	}
	return sieve_is_ok(r) ? r->parts[part].end : 0;
}

static struct bytes raw_body(const struct sieve_state *r, const struct mime_part *part)
{
	return bytes_sub(r->in->message, part->body_off, part->body_len);
}

static bool is_text_part(const struct sieve_part *part)
{
	return bytes_equal_nocase_str(part->mime->type, "text");
}

/* Without its transfer encoding; text in UTF-8. */
static struct bytes part_content(struct sieve_state *r, struct sieve_part *part)
{
	struct bytes raw = raw_body(r, part->mime);
	struct mime_readable readable;
	struct buffer b = { 0 };

	if (part->content.p != NULL || !sieve_spend(r, 20 + raw.n / 2))
		return part->content;
	if (is_text_part(part)) {
		mime_readable_init(&readable, r->in->message, part->mime, SIZE_MAX);
		part->content = readable.text.p == raw.p ? readable.text : sieve_copy(r, readable.text);
		mime_readable_fini(&readable);
	} else {
		part->content = mime_decode_transfer(part->mime->encoding, raw, &b) ? sieve_settle(r, &b) : raw;
	}
	return part->content;
}

/* The same without the markup of HTML. */
static struct bytes part_text(struct sieve_state *r, struct sieve_part *part)
{
	struct html_reader html = { .rest = part_content(r, part) };
	struct buffer b = { 0 };

	if (!bytes_equal_nocase_str(part->mime->subtype, "html"))
		return html.rest;
	if (part->text.p == NULL && sieve_spend(r, html.rest.n / 2)) {
		while (mime_html_read(&html, &b))
			continue;
		part->text = sieve_settle(r, &b);
	}
	return part->text;
}

struct bytes sieve_first_part_text(struct sieve_state *r)
{
	for (size_t i = 0; i < sieve_parts_end(r, 0) && sieve_spend(r, 0); i++) {
		if (is_text_part(&r->parts[i]))
			return part_text(r, &r->parts[i]);
	}
	return BYTES_NONE;
}

static bool has_listed_type(struct sieve_state *r, const struct mime_part *part, struct sieve_list types)
{
	for (size_t i = 0; i < types.count && sieve_spend(r, 2 + types.at[i].n / 8); i++) {
		struct bytes type = types.at[i];
		size_t slash = bytes_find(type, '/');

		if (type.n == 0 ||
		    (bytes_equal_nocase(bytes_sub(type, 0, slash), part->type) &&
		     (slash == type.n || bytes_equal_nocase(bytes_from(type, slash + 1), part->subtype))))
			return true;
	}
	return false;
}

/* What stands before the first boundary of a multipart, and behind its last. */
static bool offer_margins(struct sieve_match *m, const struct mime_part *part)
{
	const struct mime_part *last = part->children;
	struct bytes body = raw_body(m->run, part), before = bytes_sub(body, 0, last->header_off - part->body_off),
		     behind;
	size_t end;

	while (last->next != NULL)
		last = last->next;
	behind = bytes_from(body, last->body_off + last->body_len - part->body_off);
	if (!sieve_spend(m->run, (before.n + behind.n) / 8))
		return true;
	behind = bytes_from(behind, bytes_find(behind, '-'));
	mime_take_line(&behind, NULL);
	before = bytes_trim(before);
	end = bytes_rfind(before, '\n');
	return sieve_match_offer(m, bytes_trim(bytes_sub(before, 0, end < before.n ? end : 0))) ||
	       sieve_match_offer(m, behind);
}

static bool offer_content(struct sieve_match *m, struct sieve_part *part)
{
	const struct mime_part *child = part->mime->children;

	if (child == NULL)
		return sieve_match_offer(m, part_content(m->run, part));
	if (part->mime->is_message)
		return sieve_match_offer(m, bytes_sub(m->run->in->message, child->header_off, child->header_len));
	return offer_margins(m, part->mime);
}

/* Without the empty line there is not even an empty one. */
static bool has_body(const struct sieve_state *r)
{
	return r->parts[0].mime->body_len > 0 || bytes_ends(r->in->message, BYTES_LIT("\n\r\n"));
}

static bool run_body(struct sieve_state *r, const struct sieve_node *n)
{
	struct sieve_list types = sieve_strings(r, sieve_tagged(n, TAG_CONTENT));
	struct sieve_match m = sieve_match_begin(r, n);
	size_t end = sieve_parts_end(r, 0);

	if (end == 0 || !has_body(r))
		return false;
	m.has_lasting_values = true;
	if (HAS_TAG(n, RAW)) {
		sieve_match_offer(&m, raw_body(r, r->parts[0].mime));
		return sieve_match_end(&m);
	}
	for (size_t i = 0; i < end && !m.is_found && sieve_spend(r, 2); i++) {
		if (has_listed_type(r, r->parts[i].mime, types))
			offer_content(&m, &r->parts[i]);
		else if (!HAS_TAG(n, CONTENT) && is_text_part(&r->parts[i]))
			sieve_match_offer(&m, part_text(r, &r->parts[i]));
	}
	return sieve_match_end(&m);
}

/* The outermost loop begins with the message itself, an inner one within the present part. */
static bool run_foreverypart(struct sieve_state *r, const struct sieve_node *n)
{
	size_t outer = r->part, end = sieve_parts_end(r, outer);

	for (r->part = outer + (n->loop != NULL); r->part < end && r->flow == FLOW_ON && sieve_spend(r, 0); r->part++)
		sieve_run_block(r, n->block);
	r->part = outer;
	if (r->flow == FLOW_BREAK && r->ended_loop == n)
		r->flow = FLOW_ON;
	return true;
}

static bool run_break(struct sieve_state *r, const struct sieve_node *n)
{
	r->flow = FLOW_BREAK;
	r->ended_loop = n->loop;
	return true;
}

static bool run_extracttext(struct sieve_state *r, const struct sieve_node *n)
{
	struct sieve_part *part = &r->parts[r->part];
	struct bytes text = is_text_part(part) ? mime_cut(part_text(r, part), SIEVE_VALUE_MAX) : BYTES_NONE;

	if (HAS_TAG(n, FIRST)) {
		size_t size = 0;

		for (uint64_t left = sieve_tagged(n, TAG_FIRST)->number; left > 0 && size < text.n && sieve_spend(r, 0);
		     left--)
			size += utf8_length(bytes_from(text, size));
		text.n = size;
	}
	return sieve_assign(r, n, text);
}

const struct sieve_row sieve_part_rows[] = {
	{ "body", SHAPE_TEST, EXT(BODY), "K", TAGS_MATCH | TAGS_TRANSFORM, 0, run_body },
	{ "foreverypart", SHAPE_LOOP, EXT(FOREVERYPART), "", TAG(NAME), 0, run_foreverypart },
	{ "break", SHAPE_COMMAND, EXT(FOREVERYPART), "", TAG(NAME), 0, run_break },
	{ "extracttext", SHAPE_COMMAND, EXT(EXTRACTTEXT), "v", TAGS_MODIFIER | TAG(FIRST), 0, run_extracttext },
	{ 0 },
};
