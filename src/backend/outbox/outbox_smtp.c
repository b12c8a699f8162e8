/* outbox_smtp.c - sends one message to smtp_host. The stream connects, greets, starts TLS and logs in; the mail
 * transaction is done here. */
#include <netdb.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "client_stream.h"
#include "clock.h"
#include "dsn_parameters.h"
#include "file.h"
#include "jmap_json.h"
#include "lmtp_reply.h"
#include "mime.h"
#include "net_address.h"
#include "outbox_private.h"
#include "postfix_ident.h"
#include "utf8.h"
#include "words.h"

#define SMTP_CLOSING 421
#define SMTP_MAX_REPLY_LINE 4096
#define SMTP_QUIT_MS 1000
#define SMTP_RECIPIENTS_PER_TIMEOUT 100 /* each takes a round trip */
#define SMTP_CHUNK 16384

struct smtp_client {
	struct outbox *outbox;
	struct arena *arena;
	struct client_stream *stream;
	bool offers_8bitmime, offers_smtputf8, offers_dsn, offers_ident;
	bool has_sent_all;
	unsigned code;       /* of the reply to the transaction's last command; 0: it has none */
	char reply[256];     /* that reply, as one line of printable ASCII */
	char refusal[200];   /* the server's first; empty: none */
	const char *problem; /* other than a refusal; NULL: none */
};

/* ---- the name in EHLO (RFC 5321 section 4.1.4) ---- */

static char machine_name[NI_MAXHOST];

static void find_machine_name(void)
{
	const struct addrinfo hints = { .ai_flags = AI_CANONNAME, .ai_socktype = SOCK_STREAM };
	struct addrinfo *found;

	if (gethostname(machine_name, sizeof(machine_name) - 1) != 0 || strchr(machine_name, '.') != NULL ||
	    getaddrinfo(machine_name, NULL, &hints, &found) != 0)
		return;
	if (found->ai_canonname != NULL)
		(void)snprintf(machine_name, sizeof(machine_name), "%s", found->ai_canonname);
	freeaddrinfo(found);
}

/* The address from which SERVER is reached, as a literal; NULL: it is not. Connecting a UDP socket sends nothing. */
static const char *own_address_literal(struct bytes server, struct arena *a)
{
	const struct addrinfo hints = { .ai_socktype = SOCK_DGRAM };
	const char *literal = NULL;
	struct addrinfo *found;

	if (getaddrinfo(arena_str(a, net_address_host(server)), "25", &hints, &found) != 0)
		return NULL;
	for (const struct addrinfo *to = found; to != NULL && literal == NULL; to = to->ai_next) {
		int fd = socket(to->ai_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
		struct sockaddr_storage own;
		socklen_t size = sizeof(own);
		char text[NI_MAXHOST];

		if (fd >= 0 && connect(fd, to->ai_addr, to->ai_addrlen) == 0 &&
		    getsockname(fd, (struct sockaddr *)&own, &size) == 0 &&
		    getnameinfo((struct sockaddr *)&own, size, text, sizeof(text), NULL, 0, NI_NUMERICHOST) == 0)
			literal = arena_printf(a, "[%s%.*s]", to->ai_family == AF_INET6 ? "IPv6:" : "",
			                       (int)strcspn(text, "%"), text);
		file_close(&fd);
	}
	freeaddrinfo(found);
	return literal;
}

static const char *helo_name(const struct config *c, struct bytes server, struct arena *a)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;
	const char *name = config_string(c, "smtp_helo_name");

	if (name != NULL)
		return name;
	(void)pthread_once(&once, find_machine_name);
	if (strchr(machine_name, '.') == NULL)
		name = own_address_literal(server, a);
	return name != NULL ? name : machine_name;
}

/* ---- the connection ---- */

static void note_smtp_refusal(struct smtp_client *s, struct bytes line)
{
	if (s->refusal[0] == '\0' && line.n > 0 && (line.p[0] == '4' || line.p[0] == '5'))
		(void)snprintf(s->refusal, sizeof(s->refusal), "%.*s", BYTES_FMT(line));
}

/* After the 220 to STARTTLS the server lists its extensions again. */
static void note_opening_line(void *arg, struct bytes line)
{
	struct smtp_client *s = arg;
	struct lmtp_reply reply;

	note_smtp_refusal(s, line);
	if (lmtp_reply_parse(line, &reply)) {
		s->offers_8bitmime = reply.code != 220 &&
		                     (s->offers_8bitmime || bytes_equal_nocase_str(reply.text, "8BITMIME"));
		s->offers_smtputf8 = reply.code != 220 &&
		                     (s->offers_smtputf8 || bytes_equal_nocase_str(reply.text, "SMTPUTF8"));
		s->offers_dsn = reply.code != 220 && (s->offers_dsn || bytes_equal_nocase_str(reply.text, "DSN"));
		s->offers_ident = reply.code != 220 &&
		                  (s->offers_ident || (bytes_starts(reply.text, BYTES_LIT("XFORWARD ")) &&
		                                       words_have(reply.text, BYTES_LIT("IDENT"))));
	}
}

static bool is_smtp_broken_off(void *arg)
{
	return ((const struct smtp_client *)arg)->outbox->is_broken_off;
}

/* Returns IS_OK, the result of a call on the stream. */
static bool check_smtp_stream(struct smtp_client *s, bool is_ok)
{
	if (!is_ok)
		s->problem = client_stream_error(s->stream);
	return is_ok;
}

static bool open_smtp(struct smtp_client *s)
{
	const struct config *c = s->outbox->backend->cfg;
	const uint64_t timeout_ms = config_number(c, "outbox_timeout_s") * 1000;
	const uint64_t deadline_ms = clock_mono_ms() + timeout_ms;
	const struct bytes value = bytes_of(config_string(c, "smtp_host"));
	const struct bytes host = bytes_sub(value, 0, bytes_find(value, '/'));
	const struct client_stream_options options = {
		.scheme = "smtp",
		.address = arena_str(s->arena, host),
		.helo_name = helo_name(c, host, s->arena),
		.is_plain = host.n == value.n,
		.tls = { .ca_file = config_string(c, "smtp_ca_file"), .allows_old_versions = true },
		.user = config_string(c, "smtp_auth_authname"),
		.password = config_string(c, "smtp_auth_password"),
		.open_timeout_ms = timeout_ms,
		.idle_timeout_ms = timeout_ms,
		.is_cancelled = is_smtp_broken_off,
		.on_opening_line = note_opening_line,
		.arg = s,
	};

	s->stream = client_stream_new(&options);
	client_stream_set_deadline(s->stream, deadline_ms);
	if (!check_smtp_stream(s, client_stream_open(s->stream, NULL)))
		return false;
	s->refusal[0] = '\0'; /* a server may have refused EHLO and accepted HELO */
	return true;
}

static bool write_smtp(struct smtp_client *s, struct bytes data)
{
	s->code = 0;
	s->reply[0] = '\0';
	return check_smtp_stream(s, client_stream_write(s->stream, data, NULL));
}

/* Further lines lose the codes that they share with the first (RFC 8621 section 7). */
static void join_smtp_reply(struct smtp_client *s, const struct lmtp_reply *line)
{
	const struct bytes status = bytes_sub(line->text, 0, bytes_find(line->text, ' ') + 1);
	size_t n = strlen(s->reply);
	struct bytes text = line->text;

	if (n == 0)
		(void)snprintf(s->reply, sizeof(s->reply), "%u", line->code);
	else if (status.n > 0 && ascii_is_digit(status.p[0]) && bytes_starts(bytes_from(bytes_of(s->reply), 4), status))
		text = bytes_from(text, status.n);
	n = strlen(s->reply);
	(void)snprintf(s->reply + n, sizeof(s->reply) - n, " %.*s", BYTES_FMT(text));
	for (char *c = s->reply + n; *c != '\0'; c++) {
		if (*c < ' ' || *c > '~')
			*c = '?';
	}
}

/* Whether the next reply has the first digit WANTED. */
static bool expect_smtp_reply(struct smtp_client *s, unsigned wanted)
{
	struct buffer input = { 0 };
	struct lmtp_reply reply;

	while (s->code == 0 &&
	       check_smtp_stream(s, client_stream_read_line(s->stream, SMTP_MAX_REPLY_LINE, &input, NULL))) {
		const struct bytes line = bytes_trim(buffer_bytes(&input));

		if (!lmtp_reply_parse(line, &reply)) {
			s->problem = "its reply is not SMTP";
			break;
		}
		note_smtp_refusal(s, line);
		join_smtp_reply(s, &reply);
		s->code = reply.is_last ? reply.code : 0;
		buffer_clear(&input);
	}
	buffer_fini(&input);
	return s->code / 100 == wanted;
}

static bool run_smtp_command(struct smtp_client *s, const char *line, unsigned wanted)
{
	return write_smtp(s, bytes_of(line)) && expect_smtp_reply(s, wanted);
}

/* ---- the transaction ---- */

/* ADDRESS is an object of a JMAP envelope, or NULL. */
static const char *offered_dsn_parameters(const struct smtp_client *s, const json_t *address)
{
	const char *text = s->offers_dsn ? dsn_parameters(address, s->arena) : NULL;

	return text != NULL ? text : "";
}

static const json_t *recipient_in_envelope(const struct outgoing *mail, size_t index)
{
	const json_t *all = json_object_get(mail->envelope, "rcptTo");

	/* The job has the same order, but lacks the recipients that are repeated or done. */
	for (size_t i = index; i < json_array_size(all); i++) {
		if (bytes_equal(json_get_bytes(json_array_get(all, i), "email"), mail->job->recipients[index]))
			return json_array_get(all, i);
	}
	return NULL;
}

static bool is_utf8_header(struct bytes header)
{
	size_t n;

	while (header.n > 0 && (n = utf8_valid(header)) > 0)
		header = bytes_from(header, n);
	return header.n == 0;
}

/* Whether a 5xx REPLY is about this host, its login or the server's configuration. MTAs delay such refusals until
 * RCPT, and give some of them the same codes as spam, so that only their standard texts identify them. */
static bool is_refusal_of_client(struct bytes reply)
{
	static const char *const texts[] = { "relay access denied",    "relay not permitted",   "relaying denied",
		                             "client host rejected",   "helo command rejected", "not logged in",
		                             "authentication required" };
	const struct bytes code = bytes_cut(&reply, ' '), status = bytes_sub(reply, 0, bytes_find(reply, ' '));

	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
		if (bytes_search_lower(reply, bytes_of(texts[i])) < reply.n)
			return true;
	}
	return bytes_has_word(BYTES_LIT("502 503 521 530 534 535 538"), code) ||
	       bytes_has_word(BYTES_LIT("5.3.1 5.3.2 5.3.5 5.7.8 5.7.9 5.7.10 5.7.11 5.7.25"), status);
}

static enum attempt attempt_of_smtp_refusal(const struct smtp_client *s)
{
	return s->code >= 500 && !is_refusal_of_client(bytes_of(s->reply)) ? ATTEMPT_REFUSED : ATTEMPT_LATER;
}

/* Whether the message can be sent. */
static bool send_smtp_recipients(struct smtp_client *s, const struct outgoing *mail, const char *const *to)
{
	const uint64_t timeout_ms = config_number(s->outbox->backend->cfg, "outbox_timeout_s") * 1000;
	bool has_any = false;

	for (size_t i = 0; i < mail->job->recipient_count; i++) {
		const char *dsn = offered_dsn_parameters(s, recipient_in_envelope(mail, i));
		const bool is_accepted = run_smtp_command(s, arena_printf(s->arena, "RCPT TO:<%s>%s\r\n", to[i], dsn),
		                                          2);

		if (!is_accepted && (mail->results == NULL || s->code < 400 || s->code == SMTP_CLOSING))
			return false;
		if (mail->results != NULL)
			mail->results[i] = (struct recipient_result){ is_accepted ? ATTEMPT_DONE
				                                                  : attempt_of_smtp_refusal(s),
				                                      arena_str(s->arena, bytes_of(s->reply)) };
		has_any = has_any || is_accepted;
		if ((i + 1) % SMTP_RECIPIENTS_PER_TIMEOUT == 0)
			client_stream_set_deadline(s->stream, clock_mono_ms() + timeout_ms);
	}
	return has_any;
}

/* What a server does not offer is not declared: most of those take the message all the same, and the others refuse it.
 * Nor is a header in another charset, as the message could then be relayed only to servers with SMTPUTF8. */
static bool send_smtp_envelope(struct smtp_client *s, const struct outgoing *mail)
{
	const struct outbox_job *job = mail->job;
	const struct bytes header = mime_header_of(mail->message);
	const char *sender = outbox_envelope_path(s->arena, job->sender);
	const char **to = arena_array(s->arena, job->recipient_count, sizeof(*to));
	bool is_utf8 = !bytes_is_ascii(bytes_of(sender)) || (!bytes_is_ascii(header) && is_utf8_header(header));
	bool ok;

	for (size_t i = 0; i < job->recipient_count; i++) {
		to[i] = outbox_envelope_path(s->arena, job->recipients[i]);
		is_utf8 = is_utf8 || !bytes_is_ascii(bytes_of(to[i]));
	}
	ok = run_smtp_command(s,
	                      arena_printf(s->arena, "MAIL FROM:<%s>%s%s%s\r\n", sender,
	                                   offered_dsn_parameters(s, json_object_get(mail->envelope, "mailFrom")),
	                                   s->offers_8bitmime && !bytes_is_ascii(mail->message) ? " BODY=8BITMIME" : "",
	                                   s->offers_smtputf8 && is_utf8 ? " SMTPUTF8" : ""),
	                      2);
	return ok && send_smtp_recipients(s, mail, to);
}

/* CR and LF go out in pairs only, or a server might see the message's end, and commands, in its text. */
static bool send_smtp_text(struct smtp_client *s, struct bytes text)
{
	uint8_t chunk[SMTP_CHUNK + 8], last = '\n';
	size_t n = 0;

	for (size_t i = 0; i < text.n; i++) {
		const uint8_t c = text.p[i];

		if (c == '\n' && last != '\r')
			chunk[n++] = '\r';
		if (c == '.' && last == '\n')
			chunk[n++] = '.';
		chunk[n++] = last = c == '\r' && (i + 1 == text.n || text.p[i + 1] != '\n') ? ' ' : c;
		if (n < SMTP_CHUNK)
			continue;
		if (!write_smtp(s, bytes_make(chunk, n)))
			return false;
		n = 0;
	}
	for (const char *end = last == '\n' ? ".\r\n" : "\r\n.\r\n"; *end != '\0'; end++)
		chunk[n++] = (uint8_t)*end;
	s->has_sent_all = true; /* a write that fails may have been complete */
	return write_smtp(s, bytes_make(chunk, n));
}

/* This lets `roost queue` and `roost trace` find the message by its user. The server may refuse it. */
static bool send_smtp_ident(struct smtp_client *s, const struct outgoing *mail)
{
	const char *ident = postfix_ident_write(s->arena, (struct postfix_ident){ mail->trace_id, mail->user });

	if (!s->offers_ident || mail->user.n == 0 || ident == NULL ||
	    run_smtp_command(s, arena_printf(s->arena, "XFORWARD IDENT=%s\r\n", ident), 2))
		return true;
	if (s->code < 500)
		return false;
	s->refusal[0] = '\0';
	return true;
}

static bool send_smtp_message(struct smtp_client *s, const struct outgoing *mail)
{
	if (!send_smtp_ident(s, mail) || !send_smtp_envelope(s, mail) || !run_smtp_command(s, "DATA\r\n", 3))
		return false;
	if (mail->may_send(mail->arg))
		return send_smtp_text(s, mail->message) && expect_smtp_reply(s, 2);
	s->problem = "the journal takes no entry";
	return false;
}

/* The text of a reply may name a recipient in any form, so without log_addresses only its status codes are used. */
static struct bytes loggable_reply(const struct config *c, const char *reply)
{
	const struct bytes all = bytes_of(reply), rest = bytes_from(all, 4);
	const struct bytes enhanced = bytes_sub(rest, 0, bytes_find(rest, ' '));

	if (config_switch(c, "log_addresses"))
		return all;
	if (enhanced.n < 5 || enhanced.p[1] != '.' || strspn((const char *)enhanced.p, "0123456789.") != enhanced.n)
		return bytes_sub(all, 0, 3);
	return bytes_sub(all, 0, 4 + enhanced.n);
}

static enum attempt explain_smtp_failure(const struct smtp_client *s, struct fault *why)
{
	const struct bytes reason = s->refusal[0] != '\0'
	                                    ? loggable_reply(s->outbox->backend->cfg, s->refusal)
	                                    : bytes_of(s->problem != NULL ? s->problem
	                                                                  : "its reply does not fit the command");

	(void)fault_set(why, FAULT_TRANSIENT, "smtp_host: %.*s", BYTES_FMT(reason));
	return s->code >= 400 || !s->has_sent_all ? attempt_of_smtp_refusal(s) : ATTEMPT_UNKNOWN;
}

/* The failure of a message applies to each recipient that was not refused before. */
static void fail_smtp_recipients(const struct smtp_client *s, const struct outgoing *mail, enum attempt result)
{
	const char *reply = s->code >= 400 ? arena_str(s->arena, bytes_of(s->reply)) : NULL;

	for (size_t i = 0; mail->results != NULL && i < mail->job->recipient_count; i++) {
		if (mail->results[i].attempt == ATTEMPT_DONE)
			mail->results[i] = (struct recipient_result){ result, reply };
	}
}

enum attempt outbox_send_by_smtp(struct outbox *o, const struct outgoing *mail, struct arena *a, struct fault *why)
{
	struct smtp_client s = { .outbox = o, .arena = a };
	enum attempt result = ATTEMPT_DONE;

	if (!open_smtp(&s) || !send_smtp_message(&s, mail)) {
		result = explain_smtp_failure(&s, why);
		fail_smtp_recipients(&s, mail, result);
	} else if (s.refusal[0] != '\0') {
		(void)explain_smtp_failure(&s, why); /* of some recipients */
	}
	client_stream_set_deadline(s.stream, clock_mono_ms() + SMTP_QUIT_MS);
	if (s.problem == NULL)
		(void)run_smtp_command(&s, "QUIT\r\n", 2);
	client_stream_free(&s.stream);
	return result;
}
