/* smtp_client.c - SMTP commands and replies, on a stream that connects, greets, starts TLS and logs in. */
#include "smtp_client.h"

#include <netdb.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "clock.h"
#include "file.h"
#include "lmtp_reply.h"
#include "net_address.h"
#include "words.h"

#define SMTP_MAX_REPLY_LINE 4096
#define SMTP_QUIT_MS 1000
#define SMTP_CHUNK 16384
#define HELO_NAME_MAX 255

static bool is_helo_name(struct bytes name)
{
	const bool is_literal = bytes_starts(name, BYTES_LIT("[")) && bytes_ends(name, BYTES_LIT("]"));

	if (is_literal)
		name = bytes_sub(name, 1, name.n - 2);
	for (size_t i = 0; i < name.n; i++) {
		if (!ascii_is_alnum(name.p[i]) && name.p[i] != '.' && name.p[i] != (is_literal ? ':' : '-'))
			return false;
	}
	return name.n > 0 && name.n <= HELO_NAME_MAX;
}

bool smtp_client_check_config(const struct config *c, struct fault *why)
{
	const struct bytes host = bytes_of(config_string(c, "smtp_host"));
	const char *helo = config_string(c, "smtp_helo_name");
	const struct bytes option = bytes_from(host, bytes_find(host, '/'));

	if (host.n == option.n || (option.n > 0 && !bytes_equal_str(option, "/tls")))
		return config_fault(c, "smtp_host", why, "expected HOST:PORT or HOST:PORT/tls");
	if (helo != NULL && !is_helo_name(bytes_of(helo)))
		return config_fault(c, "smtp_helo_name", why,
		                    "expected a host name in ASCII, or an address in brackets");
	return true;
}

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
	const struct smtp_client *s = arg;

	return s->is_cancelled != NULL && *s->is_cancelled;
}

/* Returns IS_OK, the result of a call on the stream. */
static bool check_smtp_stream(struct smtp_client *s, bool is_ok)
{
	if (!is_ok)
		s->problem = client_stream_error(s->stream);
	return is_ok;
}

bool smtp_client_open(struct smtp_client *s, uint64_t timeout_ms)
{
	const struct config *c = s->config;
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

bool smtp_client_command(struct smtp_client *s, const char *line, unsigned wanted)
{
	return write_smtp(s, bytes_of(line)) && expect_smtp_reply(s, wanted);
}

/* CR and LF go out in pairs only, or a server might see the message's end, and commands, in its text. */
bool smtp_client_text(struct smtp_client *s, struct bytes text)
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
	return write_smtp(s, bytes_make(chunk, n)) && expect_smtp_reply(s, 2);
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

bool smtp_client_fault(const struct smtp_client *s, struct fault *why)
{
	const struct bytes reason = s->refusal[0] != '\0'
	                                    ? loggable_reply(s->config, s->refusal)
	                                    : bytes_of(s->problem != NULL ? s->problem
	                                                                  : "its reply does not fit the command");

	return fault_set(why, FAULT_TRANSIENT, "smtp_host: %.*s", BYTES_FMT(reason));
}

void smtp_client_close(struct smtp_client *s)
{
	client_stream_set_deadline(s->stream, clock_mono_ms() + SMTP_QUIT_MS);
	if (s->problem == NULL)
		(void)smtp_client_command(s, "QUIT\r\n", 2);
	client_stream_free(&s->stream);
}
