/* script.c - the client of script.h. It sends a complete step, closes its side, and reads until the frontend closes. */
#include "script.h"

#include <errno.h>
#include <poll.h>
#include <sys/socket.h>

#include "arena.h"
#include "base64.h"
#include "file.h"
#include "login_text.h"
#include "site.h"
#include "thread.h"

#define MAX_STEPS 64
#define MAX_WORD 1024
#define MAX_RESPONSES (4u << 20) /* bytes; later ones are discarded */
#define RETRY_MS 5
#define STRICT_PATIENCE_MS 30000
#define FUZZING_PATIENCE_MS 50

/* Only libFuzzer defines it. */
size_t LLVMFuzzerMutate(uint8_t *data, size_t size, size_t max_size) __attribute__((weak));

struct script {
	unsigned number; /* in the names of its users */
	struct arena arena;
	struct buffer responses;
	int lasting; /* the connection of the steps with "+", or -1 */
};

static struct bytes cut_at(struct bytes *rest, const char *separator)
{
	const struct bytes first = bytes_sub(*rest, 0, bytes_search(*rest, bytes_of(separator)));

	*rest = bytes_from(*rest, first.n + strlen(separator));
	return first;
}

static struct bytes word_after_last(struct bytes text, struct bytes prefix)
{
	struct bytes word = BYTES_NONE;
	size_t n = 0;

	for (size_t at; prefix.n > 0 && (at = bytes_search(text, prefix)) < text.n;)
		word = text = bytes_from(text, at + prefix.n);
	while (n < word.n && n < MAX_WORD && strchr(" \r\n\"<])", word.p[n]) == NULL)
		n++;
	return bytes_sub(word, 0, n);
}

static struct bytes expand(struct script *s, struct bytes text, bool is_in_literal)
{
	struct buffer to = { 0 };

	while (text.n > 0) {
		const uint8_t byte = fuzz_take_byte(&text), kind = byte == '$' && text.n > 0 ? text.p[0] : 0;
		struct bytes rest = bytes_from(text, 1), literal;

		if (kind == 'A' || kind == 'B') {
			buffer_addf(&to, "%s%u", kind == 'A' ? "ann" : "bob", s->number);
		} else if (kind == '{' && !is_in_literal) { /* Sieve's variables have this form */
			buffer_add(&to, word_after_last(buffer_bytes(&s->responses), bytes_cut(&rest, '}')));
		} else if (kind == '[' && !is_in_literal) {
			literal = expand(s, cut_at(&rest, "$]"), true);
			buffer_addf(&to, "{%zu+}\r\n", literal.n);
			buffer_add(&to, literal);
		} else {
			buffer_add(&to, byte == '\n' ? BYTES_LIT("\r\n") : bytes_make(&byte, 1));
			continue;
		}
		text = rest;
	}
	return arena_adopt(&s->arena, &to);
}

/* Those of HTTP's Basic or of SASL's PLAIN. */
static const char *encode_credentials(struct script *s, struct bytes login, enum site_port port)
{
	struct buffer plain = { 0 }, encoded = { 0 };

	if (port == SITE_BACKEND)
		buffer_add(&plain, login);
	if (port != SITE_HTTP)
		buffer_add_u8(&plain, 0);
	buffer_add(&plain, port == SITE_BACKEND ? BYTES_LIT("proxy") : login);
	buffer_add_u8(&plain, port == SITE_HTTP ? ':' : 0);
	buffer_add_str(&plain, SITE_PASSWORD);
	base64_encode(&encoded, arena_adopt(&s->arena, &plain));
	return arena_adopt_str(&s->arena, &encoded);
}

static const struct script_service {
	const char *name;
	enum site_port port;
	const char *before_credentials, *after_credentials;
} script_services[] = {
	{ "imap", SITE_IMAP, "login AUTHENTICATE PLAIN ", "\r\n" },
	{ "lmtp", SITE_LMTP, "LHLO mta.example.org\r\nAUTH PLAIN ", "\r\n" },
	{ "pop3", SITE_POP3, "AUTH PLAIN ", "\r\n" },
	{ "sieve", SITE_SIEVE, "AUTHENTICATE \"PLAIN\" \"", "\"\r\n" },
	{ "http", SITE_HTTP, "Authorization: Basic ", "\r\n" },
	{ "backend", SITE_BACKEND, "login AUTHENTICATE PLAIN ", "\r\n" },
	{ "login", SITE_LOGIN, "", "" },
	{ 0 },
};

static struct bytes make_request(struct script *s, const struct script_service *service, struct bytes login,
                                 struct bytes text)
{
	const bool is_http = service->port == SITE_HTTP, is_get = bytes_starts(text, BYTES_LIT("GET "));
	struct buffer to = { 0 };

	if (is_http) {
		buffer_add(&to, cut_at(&text, "\r\n"));
		buffer_add_str(&to, " HTTP/1.1\r\nHost: mail.example.org\r\n");
	}
	if (!bytes_equal_str(login, "-"))
		buffer_addf(&to, "%s%s%s", service->before_credentials, encode_credentials(s, login, service->port),
		            service->after_credentials);
	if (is_http) {
		for (struct bytes field; (field = cut_at(&text, "\r\n")).n > 0; buffer_add_str(&to, "\r\n"))
			buffer_add(&to, field);
		if (!is_get) /* the frames of a WebSocket are no body */
			buffer_addf(&to, "Content-Length: %zu\r\n", text.n);
		buffer_add_str(&to, "\r\n");
	}
	while (service->port == SITE_LOGIN && text.n > 0)
		login_text_encode(cut_at(&text, "\r\n"), &to);
	buffer_add(&to, text);
	return arena_adopt(&s->arena, &to);
}

static bool contains(struct bytes text, struct bytes wanted)
{
	return wanted.n == 0 || bytes_search(text, wanted) < text.n;
}

/* Returns the responses, which last until the next call. The client's side stays open until they contain AWAITED, or
 * pause for PATIENCE_MS. */
static struct bytes exchange(struct script *s, enum site_port port, struct bytes request, struct bytes awaited,
                             int patience_ms, bool is_lasting)
{
	struct pollfd p = { .fd = is_lasting && s->lasting >= 0 ? s->lasting : site_connect(port),
		            .events = POLLIN | POLLOUT };
	const size_t start = s->responses.n;
	struct buffer messages = { 0 };
	uint8_t piece[16384];
	bool is_open;
	ssize_t n;

	do {
		const bool has_paused = poll(&p, 1, patience_ms) == 0;

		if ((p.revents & POLLOUT) != 0 &&
		    (n = send(p.fd, request.p, request.n, MSG_DONTWAIT | MSG_NOSIGNAL)) > 0)
			request = bytes_from(request, (size_t)n);
		if (request.n == 0)
			p.events = POLLIN;
		n = recv(p.fd, piece, sizeof(piece), MSG_DONTWAIT);
		is_open = n > 0 || (n < 0 && errno == EAGAIN);
		if (n > 0 && s->responses.n < MAX_RESPONSES)
			buffer_add(port == SITE_LOGIN ? &messages : &s->responses, bytes_make(piece, (size_t)n));
		login_text_decode(&messages, &s->responses);
		if (request.n == 0 &&
		    (has_paused || contains(bytes_from(buffer_bytes(&s->responses), start), awaited))) {
			if (is_lasting)
				break;
			(void)shutdown(p.fd, SHUT_WR);
		}
	} while (is_open);
	if (is_lasting)
		s->lasting = p.fd;
	else
		file_close(&p.fd);
	buffer_fini(&messages);
	return bytes_from(buffer_bytes(&s->responses), start);
}

static void run_step(struct script *s, struct bytes step, bool is_strict)
{
	struct bytes text = expand(s, step, false), wanted = cut_at(&text, "\r\n"), request, got;
	const bool is_lasting = bytes_starts(wanted, BYTES_LIT("+"));
	const struct bytes head = wanted, name = bytes_from(bytes_cut(&wanted, ' '), is_lasting),
			   login = bytes_cut(&wanted, ' ');
	const struct script_service *service = script_services;
	const int patience_ms = is_strict ? STRICT_PATIENCE_MS : FUZZING_PATIENCE_MS;
	const bool may_be_stream = (bytes_starts(text, BYTES_LIT("GET /jmap/")) || bytes_equal_str(name, "login")) &&
	                           !bytes_starts(wanted, BYTES_LIT("..."));
	int tries = 1;
	bool is_expected;

	while (service->name != NULL && !bytes_equal_str(name, service->name))
		service++;
	FUZZ_CHECK(service->name != NULL || !is_strict);
	if (service->name == NULL || (service->port == SITE_LOGIN && !site_has_login_process))
		return;
	if (bytes_starts(wanted, BYTES_LIT("..."))) {
		wanted = bytes_from(wanted, 3);
		tries = patience_ms / RETRY_MS;
	}
	for (request = make_request(s, service, login, text);; thread_sleep_us(RETRY_MS * 1000)) {
		got = exchange(s, service->port, request, may_be_stream || is_lasting ? wanted : BYTES_NONE,
		               patience_ms, is_lasting);
		is_expected = contains(got, wanted);
		if (is_expected || --tries == 0)
			break;
		s->responses.n -= got.n;
	}
	if (getenv("FUZZ_VERBOSE") != NULL || (is_strict && !is_expected))
		fprintf(stderr, "@@ %.*s%s\n%.*s\n", BYTES_FMT(head), is_expected ? "" : " (missing)", BYTES_FMT(got));
	FUZZ_CHECK(is_expected || !is_strict);
}

static void run_steps(struct script *s, struct bytes steps, bool is_strict)
{
	(void)cut_at(&steps, "@@ ");
	for (unsigned i = 0; i < MAX_STEPS && steps.n > 0; i++)
		run_step(s, cut_at(&steps, "@@ "), is_strict);
}

void script_run(const char *before, struct bytes input, const char *after)
{
	static unsigned count = SITE_FIRST_USERS;
	struct script s = { .number = count++, .lasting = -1 };

	site_admit_users(s.number);
	run_steps(&s,
	          BYTES_LIT("@@ imap admin ...done OK\na CREATE user/$A\ndone MYRIGHTS user/$A\n"
	                    "@@ imap admin ...done OK\na CREATE user/$B\ndone MYRIGHTS user/$B\n"),
	          true);
	run_steps(&s, bytes_of(before), true);
	run_steps(&s, input, LLVMFuzzerMutate == NULL);
	file_close(&s.lasting);
	run_steps(&s, bytes_of(after), LLVMFuzzerMutate == NULL);
	/* If a daemon has crashed, this input is to blame and not the next. */
	buffer_clear(&s.responses);
	run_steps(&s, BYTES_LIT("@@ imap - alive OK\nalive NOOP\n"), true);
	buffer_fini(&s.responses);
	arena_fini(&s.arena);
}
