/* postfix_log.c - addresses, Message-IDs and replies are strangers' text, and may look like further fields. Each line
 * is therefore read from left to right, and its kind depends only on the program and on the words after the queue id.
 */
#include "postfix_log.h"

#include "postfix_ident.h"
#include "queue_request.h"
#include "trace_header.h"

static bool skip_log_text(struct bytes *rest, const char *text)
{
	const struct bytes prefix = bytes_of(text);

	if (!bytes_starts(*rest, prefix))
		return false;
	*rest = bytes_from(*rest, prefix.n);
	return true;
}

/* Read KEY and "<ADDRESS>". Postfix quotes a local part that has special characters. */
static bool read_log_address(struct bytes *rest, const char *key, struct bytes *address_r)
{
	struct bytes in = *rest;
	bool is_quoted = false;

	if (!skip_log_text(&in, key) || !skip_log_text(&in, "<"))
		return false;
	for (size_t i = 0; i < in.n; i++) {
		if (in.p[i] == '>' && !is_quoted) {
			*address_r = i > 0 ? bytes_sub(in, 0, i) : BYTES_LIT("<>");
			*rest = bytes_from(in, i + 1);
			return true;
		}
		if (in.p[i] == '"')
			is_quoted = !is_quoted;
		else if (in.p[i] == '\\' && is_quoted)
			i++;
	}
	return false;
}

/* Read KEY and the value up to the next comma; empty if KEY does not follow. */
static struct bytes read_log_field(struct bytes *rest, const char *key)
{
	struct bytes value;

	if (!skip_log_text(rest, key))
		return BYTES_NONE;
	value = bytes_sub(*rest, 0, bytes_find(*rest, ','));
	*rest = bytes_from(*rest, value.n);
	return value;
}

/* "client=NAME[ADDRESS], sasl_method=M, sasl_username=U, sasl_sender=S, orig_queue_id=I". A client chooses S, so
 * nothing after it is used. Members send none. */
static bool read_client_line(struct bytes rest, struct arena *a, struct trace_line *l)
{
	struct postfix_ident ident;

	l->kind = TRACE_MTA_OPENED;
	l->text[TRACE_CLIENT] = read_log_field(&rest, "client=");
	(void)read_log_field(&rest, ", sasl_method=");
	l->text[TRACE_USER] = read_log_field(&rest, ", sasl_username=");
	if (postfix_ident_read(read_log_field(&rest, ", orig_queue_id="), a, &ident)) {
		l->text[TRACE_USER] = ident.user;
		l->text[TRACE_JOB] = ident.job;
	}
	return l->text[TRACE_CLIENT].n > 0;
}

/* "from=<A>, size=N, nrcpt=N (queue active)" or "from=<A>, status=expired, returned to sender". */
static bool read_sender_line(struct bytes rest, struct trace_line *l)
{
	if (!read_log_address(&rest, "from=", &l->text[TRACE_FROM]))
		return false;
	l->kind = bytes_starts(rest, BYTES_LIT(", status=")) ? TRACE_MTA_EXPIRED : TRACE_MTA_ACCEPTED;
	return l->kind == TRACE_MTA_EXPIRED ||
	       bytes_to_u64(read_log_field(&rest, ", size="), INT64_MAX, &l->number[TRACE_SIZE]);
}

/* Roost ends its replies with "id=" and the delivery's id. */
static struct bytes delivery_id_in(struct bytes reply)
{
	const struct bytes id = bytes_from(reply, bytes_search(reply, BYTES_LIT(" id=")) + 4);
	uint8_t raw[16];

	return bytes_read_hex(bytes_sub(id, 0, 2 * sizeof(raw)), raw, sizeof(raw)) ? bytes_sub(id, 0, 2 * sizeof(raw))
	                                                                           : BYTES_NONE;
}

/* "to=<A>, orig_to=<A>, relay=R, conn_use=N, delay=D, delays=D, dsn=C, status=S (TEXT)". */
static bool read_delivery_line(struct bytes rest, struct bytes daemon, struct trace_line *l)
{
	struct bytes original;

	if (!read_log_address(&rest, "to=", &l->text[TRACE_TO]))
		return false;
	(void)read_log_address(&rest, ", orig_to=", &original);
	l->text[TRACE_SERVER] = read_log_field(&rest, ", relay=");
	if (bytes_equal_str(l->text[TRACE_SERVER], "none"))
		l->text[TRACE_SERVER] = BYTES_NONE;
	rest = bytes_from(rest, bytes_search(rest, BYTES_LIT(", status=")));
	if (skip_log_text(&rest, ", status=sent ("))
		l->kind = bytes_equal_str(daemon, "discard") ? TRACE_MTA_DISCARDED : TRACE_MTA_SENT;
	else if (skip_log_text(&rest, ", status=deferred ("))
		l->kind = TRACE_MTA_DEFERRED;
	else if (skip_log_text(&rest, ", status=bounced ("))
		l->kind = TRACE_MTA_BOUNCED;
	else
		return false;
	l->text[TRACE_WHY] = bytes_sub(rest, 0, rest.n - bytes_ends(rest, BYTES_LIT(")")));
	if (bytes_equal_str(daemon, "lmtp"))
		l->text[TRACE_ID] = delivery_id_in(rest);
	return true;
}

/* Read up to the " proto=" of "TEXT; from=<A> to=<A> proto=P helo=<H>", or else all of *LINE. Returns TEXT. */
static struct bytes read_logged_envelope(struct bytes *line, struct trace_line *l)
{
	const struct bytes text = *line;

	*line = BYTES_NONE;
	for (size_t at = 0; (at += bytes_search(bytes_from(text, at), BYTES_LIT("; from=<"))) < text.n; at++) {
		struct bytes rest = bytes_from(text, at), from, to = BYTES_NONE;

		if (!read_log_address(&rest, "; from=", &from))
			continue;
		(void)read_log_address(&rest, " to=", &to);
		if (bytes_starts(rest, BYTES_LIT(" proto="))) {
			l->text[TRACE_FROM] = from;
			l->text[TRACE_TO] = to;
			*line = rest;
			return bytes_sub(text, 0, at);
		}
	}
	return text;
}

/* "STAGE from NAME[ADDRESS]: REPLY; from=...". */
static bool read_smtp_decision(struct bytes rest, enum trace_kind kind, struct trace_line *l)
{
	const struct bytes text = read_logged_envelope(&rest, l);
	const struct bytes peer = bytes_from(text, bytes_search(text, BYTES_LIT(" from ")) + 6);

	l->text[TRACE_CLIENT] = bytes_sub(peer, 0, bytes_search(peer, BYTES_LIT(": ")));
	l->text[TRACE_WHY] = bytes_from(peer, l->text[TRACE_CLIENT].n + 2);
	l->kind = kind == TRACE_MTA_REFUSED && bytes_starts(l->text[TRACE_WHY], BYTES_LIT("4")) ? TRACE_MTA_POSTPONED
	                                                                                        : kind;
	return l->text[TRACE_QUEUE].n > 0 || l->text[TRACE_FROM].n > 0; /* otherwise no search would find it */
}

/* "BEGINNING-OF-FIELD from NAME[ADDRESS]; from=... helo=<H>: FIELD". Postfix logs the field's line breaks as "??". */
static bool read_filter_field(struct bytes rest, struct arena *a, struct trace_line *l)
{
	struct trace_line envelope;
	struct buffer field = { 0 };

	(void)read_logged_envelope(&rest, &envelope);
	rest = bytes_from(rest, bytes_search(rest, BYTES_LIT(": ")) + 2);
	while (rest.n > 0) {
		const size_t n = bytes_search(rest, BYTES_LIT("??"));

		buffer_addf(&field, "%s%.*s", field.n > 0 ? " " : "", BYTES_FMT(bytes_sub(rest, 0, n)));
		rest = bytes_from(rest, n + 2);
	}
	l->kind = TRACE_MTA_FILTERED;
	l->text[TRACE_WHY] = arena_adopt(a, &field);
	return l->text[TRACE_WHY].n > 0;
}

static bool read_receiver_line(struct bytes rest, struct arena *a, struct trace_line *l)
{
	if (skip_log_text(&rest, "message-id=")) {
		l->kind = TRACE_MTA_NAMED;
		l->text[TRACE_MSGID] = trace_bare_msgid(rest);
		return l->text[TRACE_MSGID].n > 0;
	}
	if (skip_log_text(&rest, "milter-header-info: header "))
		return read_filter_field(rest, a, l);
	(void)skip_log_text(&rest, "milter-");
	if (skip_log_text(&rest, "reject: "))
		return read_smtp_decision(rest, TRACE_MTA_REFUSED, l);
	if (skip_log_text(&rest, "discard: "))
		return read_smtp_decision(rest, TRACE_MTA_DISCARDED, l);
	if (skip_log_text(&rest, "hold: "))
		return read_smtp_decision(rest, TRACE_MTA_HELD, l);
	return read_client_line(rest, a, l);
}

static bool read_operator_line(struct bytes rest, struct trace_line *l)
{
	l->kind = bytes_equal_str(rest, "removed")              ? TRACE_MTA_DELETED
	          : bytes_equal_str(rest, "placed on hold")     ? TRACE_MTA_HELD
	          : bytes_equal_str(rest, "released from hold") ? TRACE_MTA_RELEASED
	                                                        : TRACE_KINDS;
	return l->kind != TRACE_KINDS;
}

/* roost-copies writes "taken over from FRONTEND, user=U", and then the Message-ID as Postfix does. */
static bool read_takeover_line(struct bytes rest, struct arena *a, struct trace_line *l)
{
	if (bytes_starts(rest, BYTES_LIT("message-id=")))
		return read_receiver_line(rest, a, l);
	l->kind = TRACE_MTA_OPENED;
	l->text[TRACE_VIA] = BYTES_LIT("taken over");
	l->text[TRACE_CLIENT] = read_log_field(&rest, "taken over from ");
	l->text[TRACE_USER] = read_log_field(&rest, ", user=");
	return l->text[TRACE_CLIENT].n > 0;
}

bool postfix_log_read(struct bytes program, struct bytes text, struct arena *a, struct trace_line *l_r)
{
	const size_t first_slash = bytes_find(program, '/'), last_slash = bytes_rfind(program, '/');
	const struct bytes daemon = bytes_from(program, last_slash + 1), id = bytes_cut(&text, ':');

	*l_r = (struct trace_line){ .text[TRACE_QUEUE] = queue_id_is_valid(id) ? id : BYTES_NONE };
	if (bytes_equal_str(program, "roost-copies"))
		return queue_id_is_valid(id) && skip_log_text(&text, " ") && read_takeover_line(text, a, l_r);
	if (!bytes_starts(program, BYTES_LIT("postfix/")) || !skip_log_text(&text, " ") ||
	    (l_r->text[TRACE_QUEUE].n == 0 && !bytes_equal_str(id, "NOQUEUE")))
		return false;
	if (bytes_equal_str(daemon, "smtpd"))
		l_r->text[TRACE_VIA] = first_slash == last_slash
		                               ? BYTES_LIT("SMTP")
		                               : bytes_sub(program, first_slash + 1, last_slash - first_slash - 1);
	if (bytes_starts(text, BYTES_LIT("to=")))
		return read_delivery_line(text, daemon, l_r);
	if (bytes_equal_str(daemon, "smtpd") || bytes_equal_str(daemon, "cleanup"))
		return read_receiver_line(text, a, l_r);
	if (bytes_equal_str(daemon, "qmgr"))
		return read_sender_line(text, l_r);
	if (bytes_equal_str(daemon, "postsuper"))
		return read_operator_line(text, l_r);
	l_r->kind = TRACE_MTA_RETURNED;
	if (!bytes_equal_str(daemon, "bounce") || !skip_log_text(&text, "sender non-delivery notification: "))
		return false;
	l_r->text[TRACE_WHY] = text;
	return true;
}

static bool is_status_code(struct bytes word)
{
	for (size_t i = 0; i < word.n; i++) {
		if (!ascii_is_digit(word.p[i]) && word.p[i] != '.')
			return false;
	}
	return word.n >= 3 && word.n <= 9 && word.p[0] >= '2' && word.p[0] <= '5' && (word.n == 3 || word.p[1] == '.');
}

struct bytes postfix_log_codes(struct bytes reason, struct arena *a)
{
	const size_t said = bytes_search(reason, BYTES_LIT(" said: "));
	struct bytes rest = said < reason.n ? bytes_from(reason, said + 7) : reason;
	const struct bytes first = bytes_cut(&rest, ' '), second = bytes_cut(&rest, ' ');

	if (!is_status_code(first))
		return BYTES_NONE;
	return is_status_code(second) ? bytes_of(arena_printf(a, "%.*s %.*s", BYTES_FMT(first), BYTES_FMT(second)))
	                              : first;
}
