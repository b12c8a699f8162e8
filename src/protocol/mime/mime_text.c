/* mime_text.c - what SEARCH looks at: headers and text parts, decoded and folded. */
#include "mime_private.h"
#include "mime_raw.h"

#define ENCODED_MESSAGES_MAX 3 /* within each other: each is a copy in memory */

bool mime_fold_key(struct bytes key, struct bytes charset, struct buffer *to)
{
	struct buffer utf8 = { 0 };
	size_t start = to->n;

	if (charset.n > 0 && !charset_is_known(charset))
		return false;
	charset_to_utf8(charset, key, &utf8);
	charset_fold(buffer_bytes(&utf8), to);
	mime_squeeze(to, start);
	buffer_fini(&utf8);
	return true;
}

/* Whether TEXT, in one line and without encoded words, is decoded and folded as it stands, but for the case of its
 * letters. */
static bool is_plain(struct bytes text)
{
	return bytes_is_ascii(text) && bytes_find(text, '\n') == text.n && bytes_find(text, '\r') == text.n &&
	       bytes_search(text, BYTES_LIT("=?")) == text.n;
}

static bool give_folded(struct bytes utf8, unsigned what, mime_text_fn *fn, void *arg)
{
	struct buffer folded = { 0 };
	bool is_over;

	if (bytes_is_ascii(utf8))
		return fn(arg, utf8, what | MIME_TEXT_ASCII);
	charset_fold(utf8, &folded);
	is_over = fn(arg, buffer_bytes(&folded), what);
	buffer_fini(&folded);
	return is_over;
}

static bool give_field(struct bytes body, unsigned what, mime_text_fn *fn, void *arg)
{
	struct arena a = { 0 };
	struct buffer text = { 0 };
	bool is_over;

	if (is_plain(body))
		return fn(arg, bytes_trim(body), what | MIME_TEXT_ASCII);
	charset_decode_header(mime_unfold(body, &a), &text);
	is_over = give_folded(buffer_bytes(&text), what, fn, arg);
	buffer_fini(&text);
	arena_fini(&a);
	return is_over;
}

/* Whether comments, blanks or quotes may stand within an address of BODY. */
static bool may_hide_address(struct bytes body)
{
	if (bytes_find(body, '(') < body.n)
		return true;
	for (size_t at = bytes_find(body, '@'); at + 1 < body.n; at += 1 + bytes_find(bytes_from(body, at + 1), '@')) {
		if (mime_is_space(body.p[at + 1]) ||
		    (at > 0 && (mime_is_space(body.p[at - 1]) || body.p[at - 1] == '"')))
			return true;
	}
	return false;
}

static bool is_address_field(struct bytes name)
{
	static const struct bytes names[] = { BYTES_LIT("From"), BYTES_LIT("To"),     BYTES_LIT("Cc"),
		                              BYTES_LIT("Bcc"),  BYTES_LIT("Sender"), BYTES_LIT("Reply-To") };

	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
		if (name.n == names[i].n && bytes_equal_nocase(name, names[i]))
			return true;
	}
	return false;
}

/* mime_address_fn. */
static void add_address_text(struct buffer *to, const struct mime_address *a)
{
	if (a->host.n > 0)
		buffer_addf(to, "%.*s <%.*s@%.*s> ", BYTES_FMT(a->name.n > 0 ? a->name : BYTES_LIT("")),
		            BYTES_FMT(a->mailbox), BYTES_FMT(a->host));
}

/* The addresses of a field as ENVELOPE shows them, where they may be written otherwise. */
static bool give_addresses(struct bytes name, struct bytes body, unsigned what, mime_text_fn *fn, void *arg)
{
	struct buffer text = { 0 };
	bool is_over;

	if (!is_address_field(name) || !may_hide_address(body))
		return false;
	mime_each_address(body, add_address_text, &text);
	is_over = give_field(buffer_bytes(&text), what, fn, arg);
	buffer_fini(&text);
	return is_over;
}

static bool give_fields(struct bytes header, unsigned what, mime_text_fn *fn, void *arg)
{
	struct bytes field, body;
	struct buffer line = { 0 };
	bool is_over = false;

	while (!is_over && mime_next_field(&header, &field, &body)) {
		struct bytes text = bytes_make(field.p, field.n + 1 + body.n);

		if (field.p + field.n + 1 != body.p) {
			buffer_clear(&line);
			buffer_add(&line, field);
			buffer_add_str(&line, ":");
			buffer_add(&line, body);
			text = buffer_bytes(&line);
		}
		is_over = give_field(text, what, fn, arg) || give_addresses(field, body, what, fn, arg);
	}
	buffer_fini(&line);
	return is_over;
}

/* A walk through the parts of a message. */
struct text_walk {
	struct bytes message;
	const struct mime_limits *limits;
	bool with_headers;
	unsigned encoded; /* how many encoded messages it is within */
	struct arena *arena;
	mime_text_fn *fn;
	void *arg;
};

/* A file's name that the field has in pieces or percent codes. */
static bool give_file_name(const struct text_walk *w, const struct mime_params *params, const char *name, unsigned what)
{
	return params->has_rfc2231 && give_field(mime_param(params, name, w->arena), what, w->fn, w->arg);
}

static bool give_header(const struct text_walk *w, const struct mime_part *part, unsigned what)
{
	struct bytes header = bytes_sub(w->message, part->header_off, part->header_len);

	header = bytes_sub(header, 0, w->limits->header);
	return give_fields(mime_raw_by_parts(header, part, w->arena), what, w->fn, w->arg) ||
	       give_file_name(w, &part->params, "name", what) ||
	       give_file_name(w, &part->disposition_params, "filename", what);
}

static bool give_part(const struct text_walk *w, const struct mime_part *part)
{
	struct mime_readable r;
	bool is_over;

	mime_readable_init(&r, w->message, part, SIZE_MAX);
	if (bytes_equal_nocase_str(part->subtype, "html")) {
		struct html_reader html = { .rest = r.text };
		struct buffer shown = { 0 };

		while (mime_html_read(&html, &shown))
			continue;
		is_over = give_folded(buffer_bytes(&shown), 0, w->fn, w->arg);
		buffer_fini(&shown);
	} else {
		is_over = r.is_ascii ? w->fn(w->arg, r.text, MIME_TEXT_ASCII) : give_folded(r.text, 0, w->fn, w->arg);
	}
	mime_readable_fini(&r);
	return is_over;
}

static bool give_message(struct text_walk w, bool is_within);

/* A message within that has a transfer encoding, as message/global may. Its label is often wrong, so it is looked at as
 * it stands, too. */
static bool give_encoded_message(struct text_walk *w, const struct mime_part *part)
{
	struct text_walk inner = *w;
	struct buffer decoded = { 0 };
	bool is_over;

	if (w->encoded == ENCODED_MESSAGES_MAX ||
	    !mime_decode_transfer(part->encoding, bytes_sub(w->message, part->body_off, part->body_len), &decoded))
		return false;
	inner.message = buffer_bytes(&decoded);
	inner.encoded++;
	w->encoded = ENCODED_MESSAGES_MAX; /* what is further within is decoded in one of the two only */
	is_over = give_message(inner, true);
	buffer_fini(&decoded);
	return is_over;
}

/* IS_WITHIN: PART is of a message within the message, whose header is text to whoever reads it. */
static bool give_tree(struct text_walk w, const struct mime_part *part, bool is_within)
{
	if ((w.with_headers || is_within) && give_header(&w, part, is_within ? 0 : MIME_TEXT_HEADER))
		return true;
	if (part->children == NULL)
		return (bytes_equal_nocase_str(part->type, "text") || bytes_equal_nocase_str(part->type, "message")) &&
		       give_part(&w, part);
	if (part->is_message && give_encoded_message(&w, part))
		return true;
	for (const struct mime_part *c = part->children; c != NULL; c = c->next) {
		if (give_tree(w, c, is_within || part->is_message))
			return true;
	}
	return false;
}

static bool give_message(struct text_walk w, bool is_within)
{
	struct arena a = { 0 };
	bool is_over;

	w.arena = &a;
	is_over = give_tree(w, mime_parse(w.message, w.limits, &a), is_within);
	arena_fini(&a);
	return is_over;
}

bool mime_each_text(struct bytes message, const struct mime_limits *limits, bool with_headers, mime_text_fn *fn,
                    void *arg)
{
	return give_message(
		(struct text_walk){
			.message = message, .limits = limits, .with_headers = with_headers, .fn = fn, .arg = arg },
		false);
}

bool mime_field_text(struct bytes name, struct bytes body, mime_text_fn *fn, void *arg)
{
	return give_field(body, 0, fn, arg) || give_addresses(name, body, 0, fn, arg);
}

bool mime_has_string(struct bytes text, struct bytes key, unsigned what)
{
	return key.n == 0 ||
	       ((what & MIME_TEXT_ASCII) != 0 ? bytes_search_lower(text, key) : bytes_search(text, key)) < text.n;
}

static struct bytes longest_word(struct bytes key)
{
	struct bytes longest = BYTES_NONE;

	while (key.n > 0) {
		size_t n = bytes_find(key, ' ');

		longest = n >= longest.n ? bytes_sub(key, 0, n) : longest;
		key = bytes_from(key, n + 1);
	}
	return longest;
}

struct mime_sought mime_sought_of(struct bytes key)
{
	return (struct mime_sought){ key, longest_word(key) };
}

/* mime_text_fn. */
static bool contains(void *arg, struct bytes text, unsigned what)
{
	const struct mime_sought *s = arg;
	struct buffer squeezed = { 0 };
	bool has = mime_has_string(text, s->word, what);

	if (!has || s->word.n == s->key.n || mime_has_string(text, s->key, what))
		return has;
	buffer_add(&squeezed, text);
	mime_squeeze(&squeezed, 0);
	has = mime_has_string(buffer_bytes(&squeezed), s->key, what);
	buffer_fini(&squeezed);
	return has;
}

bool mime_search_header(struct bytes header, struct bytes name, struct bytes key, mime_text_fn *test)
{
	struct mime_sought s = mime_sought_of(key);
	struct bytes body;

	while (mime_next_named(&header, name, &body)) {
		if (key.n == 0 || mime_field_text(name, body, test, &s))
			return true;
	}
	return false;
}

bool mime_header_contains(struct bytes header, struct bytes name, struct bytes key)
{
	return mime_search_header(header, name, key, contains);
}

bool mime_text_contains(struct bytes message, const struct mime_limits *limits, struct bytes key, bool with_headers)
{
	struct mime_sought s = mime_sought_of(key);

	return mime_each_text(message, limits, with_headers, contains, &s);
}
