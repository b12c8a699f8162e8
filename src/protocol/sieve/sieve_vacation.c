/* sieve_vacation.c - vacation (RFC 5230, RFC 6131): who is answered, and with what. */
#include "sieve_run_private.h"
#include "subaddress.h"
#include "utf8.h"

#define VACATION_DEFAULT_DAYS 7
#define MESSAGE_ID_MAX 900
#define REFERENCES_MAX 2000 /* bytes at the end of the field that are repeated */

static struct bytes first_token(struct sieve_state *r, const struct sieve_field *f)
{
	struct cursor c = cursor_of(f->body);

	sieve_spend(r, f->body.n / 2);
	mime_skip_cfws(&c);
	return mime_take_token(&c);
}

bool sieve_is_auto_submitted(struct sieve_state *r)
{
	struct sieve_field *f = NULL;

	while ((f = sieve_field_next(r, sieve_header_of(r, 0), BYTES_LIT("Auto-Submitted"), f)) != NULL) {
		if (!bytes_equal_nocase_str(first_token(r, f), "no"))
			return true;
	}
	return false;
}

static bool forbids_reply(struct sieve_state *r, const struct sieve_field *f)
{
	if (bytes_starts_nocase(f->name, BYTES_LIT("List-")))
		return true;
	if (bytes_equal_nocase_str(f->name, "Precedence"))
		return words_have(BYTES_LIT("bulk list junk"), first_token(r, f));
	if (bytes_equal_nocase_str(f->name, "X-Ignorevacation"))
		return !bytes_equal_nocase_str(first_token(r, f), "no");
	return bytes_equal_nocase_str(f->name, "X-Auto-Response-Suppress") &&
	       (bytes_search_lower(f->body, BYTES_LIT("oof")) < f->body.n ||
	        bytes_equal_nocase_str(first_token(r, f), "all"));
}

static bool is_robot(struct bytes address)
{
	struct bytes user = subaddress_name(address);

	return words_have(BYTES_LIT("mailer-daemon listserv majordomo noreply no-reply"), user) ||
	       bytes_starts_nocase(user, BYTES_LIT("owner-")) ||
	       words_have(BYTES_LIT("-request -bounces"), bytes_from(user, bytes_rfind(user, '-')));
}

/* Only '+' counts here, because anna-lena may be another user than anna. A reply is sent from the matching address. */
static bool is_same_user(struct sieve_state *r, struct bytes a, struct bytes b)
{
	return sieve_spend(r, 4 + (a.n + b.n) / 8) && bytes_equal_nocase(subaddress_name(a), subaddress_name(b)) &&
	       bytes_equal_nocase(bytes_from(a, bytes_rfind(a, '@')), bytes_from(b, bytes_rfind(b, '@')));
}

static bool is_own_address(struct sieve_state *r, struct bytes address, struct sieve_list aliases)
{
	for (size_t i = 0; i < aliases.count && sieve_is_ok(r); i++) {
		if (is_same_user(r, address, aliases.at[i]))
			return true;
	}
	return is_same_user(r, address, r->in->address) || is_same_user(r, address, r->in->recipient);
}

/* The user's address among the recipients in F; empty: there is none. */
static struct bytes own_recipient(struct sieve_state *r, struct sieve_field *f, struct sieve_list aliases)
{
	struct sieve_list all = { 0 };

	if (words_have(BYTES_LIT("To Cc Bcc Resent-To Resent-Cc Resent-Bcc"), f->name))
		all = sieve_field_addresses(r, f);
	for (size_t i = 0; i < all.count; i++) {
		if (is_own_address(r, all.at[i], aliases))
			return all.at[i];
	}
	return BYTES_NONE;
}

static struct sieve_list aliases_of(struct sieve_state *r, const struct sieve_node *n)
{
	struct sieve_list given = sieve_strings(r, sieve_tagged(n, TAG_ADDRESSES));
	struct bytes *all = arena_array(r->arena, given.count, sizeof(*all));
	size_t i = 0;

	for (; i < given.count && sieve_spend(r, given.at[i].n) && sieve_reserve(r, given.at[i].n); i++)
		all[i] = sieve_address_read(given.at[i], r->arena).address;
	return (struct sieve_list){ all, i };
}

/* The address under which the sender wrote to the user. Empty: there is to be no reply (sections 4.5 and 4.6). */
static struct bytes answering_address(struct sieve_state *r, const struct sieve_node *n)
{
	struct sieve_list aliases = aliases_of(r, n);
	struct sieve_header *h = sieve_header_of(r, 0);
	struct bytes sender = r->in->sender, own = BYTES_NONE;

	if (!sieve_is_address(sender) || is_robot(sender) || is_own_address(r, sender, aliases) ||
	    sieve_is_auto_submitted(r))
		return BYTES_NONE;
	for (size_t i = 0; i < h->count; i++) {
		if (!sieve_spend(r, 12) || forbids_reply(r, &h->fields[i]))
			return BYTES_NONE;
		if (own.n == 0)
			own = own_recipient(r, &h->fields[i], aliases);
	}
	return own.n == 0 || sieve_is_address(own) ? own : r->in->address;
}

static uint64_t vacation_period(const struct sieve_options *o, const struct sieve_node *n)
{
	uint64_t days = HAS_TAG(n, DAYS) ? sieve_tagged(n, TAG_DAYS)->number : VACATION_DEFAULT_DAYS;
	uint64_t seconds = (days == 0 ? 1 : days < UINT32_MAX ? days : UINT32_MAX) * 86400;

	if (HAS_TAG(n, SECONDS))
		seconds = sieve_tagged(n, TAG_SECONDS)->number;
	if (seconds > o->vacation_max_s)
		seconds = o->vacation_max_s;
	return seconds < o->vacation_min_s ? o->vacation_min_s : seconds;
}

static struct bytes as_written(const struct sieve_argument *a)
{
	return a == NULL ? BYTES_NONE : a->strings.at[0];
}

/* Without :handle a reply is known by its arguments before variables are put in (section 4.2). */
static struct sieve_memory vacation_memory(struct sieve_state *r, const struct sieve_node *n)
{
	uint8_t *sender = arena_alloc(r->arena, r->in->sender.n);
	const struct bytes pieces[] = {
		BYTES_LIT("vacation"),
		{ sender, r->in->sender.n },
		sieve_tag_string(r, n, TAG_HANDLE),
		as_written(sieve_tagged(n, TAG_SUBJECT)),
		as_written(sieve_tagged(n, TAG_FROM)),
		bytes_of(HAS_TAG(n, MIME) ? "mime" : ""),
		as_written(n->at[0]),
	};
	struct sieve_memory m;

	bytes_lower(sender, r->in->sender);
	m = sieve_memory_of(r, pieces, HAS_TAG(n, HANDLE) ? 3 : SIEVE_COUNT(pieces));
	m.seconds = vacation_period(r->in->options, n);
	return m;
}

/* Take the next "<id>" that can be repeated off TEXT; empty: there is none. */
static struct bytes take_message_id(struct bytes *text)
{
	while (text->n > 0) {
		struct bytes rest = bytes_from(*text, bytes_find(*text, '<')),
			     id = bytes_sub(rest, 0, bytes_find(rest, '>') + 1);

		*text = bytes_from(rest, id.n);
		if (id.n <= MESSAGE_ID_MAX && bytes_ends(id, BYTES_LIT(">")) && bytes_is_ascii(id) &&
		    utf8_is_printable(id))
			return id;
	}
	return BYTES_NONE;
}

static void write_thread(struct sieve_state *r, struct buffer *to)
{
	struct bytes text = sieve_first_text(r, BYTES_LIT("Message-ID")), id = take_message_id(&text), earlier;

	if (id.n == 0)
		return;
	buffer_addf(to, "In-Reply-To: %.*s\r\nReferences:", BYTES_FMT(id));
	text = sieve_first_text(r, BYTES_LIT("References"));
	text = bytes_from(text, text.n > REFERENCES_MAX ? text.n - REFERENCES_MAX : 0);
	while ((earlier = take_message_id(&text)).n > 0)
		buffer_addf(to, " %.*s\r\n", BYTES_FMT(earlier));
	buffer_addf(to, " %.*s\r\n", BYTES_FMT(id));
}

static struct bytes reply_subject(struct sieve_state *r, const struct sieve_node *n)
{
	struct bytes subject = sieve_tag_string(r, n, TAG_SUBJECT);
	struct buffer b = { 0 };

	if (subject.n > 0)
		return subject;
	subject = sieve_first_text(r, BYTES_LIT("Subject"));
	buffer_add_str(&b, subject.n > 0 ? "Auto: " : "Automated reply");
	buffer_add(&b, subject);
	return sieve_settle(r, &b);
}

static struct bytes compose_reply(struct sieve_state *r, const struct sieve_node *n, struct bytes own)
{
	struct bytes from = sieve_tag_string(r, n, TAG_FROM), reason = sieve_string(r, n->at[0]);
	struct buffer b = { 0 };

	sieve_write_origin(r, &b, from.n > 0 ? from : own, reply_subject(r, n));
	buffer_addf(&b, "To: %.*s\r\n", BYTES_FMT(r->in->sender));
	write_thread(r, &b);
	buffer_add_str(&b, "Auto-Submitted: auto-replied\r\nX-Auto-Response-Suppress: All\r\n");
	if (HAS_TAG(n, MIME))
		sieve_write_entity(r, &b, reason);
	else
		sieve_write_text(&b, reason);
	return sieve_settle(r, &b);
}

static bool run_vacation(struct sieve_state *r, const struct sieve_node *n)
{
	struct sieve_action reply = { .kind = SIEVE_REPLY, .sender = BYTES_LIT(""), .recipient_count = 1 };
	struct sieve_memory m;
	struct bytes own, *to;

	if (r->is_closing && r->has_any_vacation)
		return false;
	if (r->has_vacation || r->count_of[SIEVE_REJECT] > 0)
		return sieve_fail(r, FAULT_CLIENT, "vacation does not go with reject or another vacation");
	r->has_vacation = true;
	if (sieve_is_muted(r))
		return false;
	r->has_any_vacation = true;
	if (r->count_of[SIEVE_REPLY] > 0 || (own = answering_address(r, n)).n == 0)
		return false;
	m = vacation_memory(r, n);
	if (sieve_recall(r, &m))
		return false;
	sieve_remember(r, &m);
	reply.recipients = to = arena_alloc(r->arena, sizeof(*to));
	*to = r->in->sender;
	reply.text = compose_reply(r, n, own);
	return sieve_act_with_copy(r, n, reply);
}

const struct sieve_row sieve_vacation_rows[] = {
	{ "vacation", SHAPE_COMMAND, EXT(VACATION), "s",
	  TAG(DAYS) | TAG(SECONDS) | TAG(SUBJECT) | TAG(FROM) | TAG(ADDRESSES) | TAG(HANDLE) | TAG(FCC) | TAGS_FILING,
	  TAG(MIME), run_vacation },
	{ 0 },
};
