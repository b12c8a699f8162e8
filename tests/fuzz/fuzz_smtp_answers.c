/* fuzz_smtp_answers.c - the replies of smtp_host to a message of the outbox. The first byte chooses the size of the
 * reads, and the second one whether each recipient has its own result. The lines up to an empty one are those of the
 * opening, which libcurl would report. The target replaces libcurl's transport, so there is no connection.
 *
 * Mail counts as sent only if the server has accepted it, and as refused only after a 5xx. Once the server has the
 * complete message, only a refusal may lead to a plain retry. */
#include <stdarg.h>

#include "client_private.h"
#include "fuzz.h"
#include "outbox_private.h"

#define RECIPIENTS 2

static struct {
	struct bytes unread, unmatched; /* the replies that the client has yet to read; that have no command yet */
	size_t chunk, recipient_count;
	curl_write_callback on_line;
	void *arg;
	/* The first digits of the replies; 0: there was none. */
	uint8_t to_recipient[RECIPIENTS], to_message, to_last;
	bool has_message;
} server;

static struct backend backend;
static struct outbox outbox = { .backend = &backend };

static CURLcode set_option(CURL *curl, CURLoption option, ...)
{
	va_list ap;

	(void)curl;
	va_start(ap, option);
	if (option == CURLOPT_HEADERFUNCTION)
		server.on_line = va_arg(ap, curl_write_callback);
	else if (option == CURLOPT_HEADERDATA)
		server.arg = va_arg(ap, void *);
	va_end(ap);
	return CURLE_OK;
}

static CURLcode open_session(CURL *curl)
{
	(void)curl;
	for (struct bytes line; (line = bytes_trim(fuzz_take_line(&server.unread))).n > 0;)
		(void)server.on_line((char *)line.p, 1, line.n, server.arg);
	server.unmatched = server.unread;
	return server.unread.n > 0 ? CURLE_OK : CURLE_WEIRD_SERVER_REPLY;
}

static CURLcode receive_replies(CURL *curl, void *to, size_t size, size_t *n_r)
{
	(void)curl;
	*n_r = fuzz_receive(&server.unread, server.chunk, to, size);
	return CURLE_OK;
}

/* The last line of a reply decides. */
static uint8_t match_next_reply(void)
{
	struct bytes line;

	do {
		line = bytes_trim(fuzz_take_line(&server.unmatched));
	} while (line.n > 3 && line.p[3] == '-');
	return fuzz_take_byte(&line);
}

/* The client writes each command, and this short message, in one piece. */
static CURLcode send_command(CURL *curl, const void *data, size_t size, size_t *n_r)
{
	const struct bytes command = bytes_make(data, size);

	(void)curl;
	*n_r = size;
	if (bytes_equal_str(command, "QUIT\r\n"))
		return CURLE_OK;
	if (bytes_ends(command, BYTES_LIT("\r\n.\r\n"))) {
		FUZZ_CHECK(server.to_last == '3' && !server.has_message);
		server.has_message = true;
	}
	server.to_last = match_next_reply();
	if (bytes_starts(command, BYTES_LIT("RCPT ")))
		server.to_recipient[server.recipient_count++] = server.to_last;
	if (server.has_message)
		server.to_message = server.to_last;
	return CURLE_OK;
}

static bool allow_sending(void *arg)
{
	(void)arg;
	return true;
}

static void check_message(enum attempt result)
{
	FUZZ_CHECK(result != ATTEMPT_DONE || server.to_message == '2');
	FUZZ_CHECK(result != ATTEMPT_REFUSED || server.to_last == '5');
	FUZZ_CHECK(result != ATTEMPT_UNKNOWN || server.has_message);
	if (result == ATTEMPT_LATER && server.has_message)
		FUZZ_CHECK(server.to_message == '4' || server.to_message == '5');
}

static void check_recipient(const struct recipient_result *r, uint8_t reply, enum attempt of_message)
{
	for (const char *c = r->reply; c != NULL && *c != '\0'; c++)
		FUZZ_CHECK(*c >= ' ' && *c <= '~');
	FUZZ_CHECK((r->attempt == ATTEMPT_DONE) == (reply == '2' && of_message == ATTEMPT_DONE));
	FUZZ_CHECK(r->attempt != ATTEMPT_REFUSED || reply == '5' || of_message == ATTEMPT_REFUSED);
}

int LLVMFuzzerInitialize(int *argc, char ***argv)
{
	struct fault why;

	(void)argc, (void)argv;
	backend.cfg =
		config_parse(BYTES_LIT("smtp_host: 127.0.0.1:1\nsmtp_helo_name: mail.example.org\n"
	                               "smtp_auth_authname: roost\nsmtp_auth_password: secret\nlog_addresses: no\n"),
	                     "file", &why);
	FUZZ_CHECK(backend.cfg != NULL && client_curl_load());
	libcurl.curl_easy_setopt = set_option;
	libcurl.curl_easy_perform = open_session;
	libcurl.curl_easy_recv = receive_replies;
	libcurl.curl_easy_send = send_command;
	return 0;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const struct bytes to[RECIPIENTS] = { BYTES_LIT("bob@example.net"), BYTES_LIT("zo\303\253@example.net") };
	const struct outbox_job job = { .sender = BYTES_LIT("ann@example.org"),
		                        .recipients = to,
		                        .recipient_count = RECIPIENTS };
	struct outgoing mail = { .job = &job,
		                 .message = BYTES_LIT("Subject: caf\303\251\r\n\r\n.dot\r\n"),
		                 .may_send = allow_sending,
		                 .user = BYTES_LIT("ann"),
		                 .trace_id = BYTES_LIT("1") };
	struct recipient_result results[RECIPIENTS] = { 0 };
	struct bytes in = bytes_make(data, size);
	struct fault why = { 0 };
	struct arena a = { 0 };
	enum attempt result;

	memset(&server, 0, sizeof(server));
	server.chunk = fuzz_chunk(fuzz_take_byte(&in));
	mail.results = fuzz_take_byte(&in) % 2 == 1 ? results : NULL;
	server.unread = in;
	result = outbox_send_by_smtp(&outbox, &mail, &a, &why);
	check_message(result);
	FUZZ_CHECK(result == ATTEMPT_DONE || why.what[0] != '\0');
	FUZZ_CHECK(strstr(why.what, "bob@") == NULL); /* log_addresses is off */
	for (size_t i = 0; i < RECIPIENTS; i++) {
		if (mail.results != NULL)
			check_recipient(&results[i], server.to_recipient[i], result);
		else
			FUZZ_CHECK(!server.has_message || server.to_recipient[i] == '2');
	}
	arena_fini(&a);
	return 0;
}
