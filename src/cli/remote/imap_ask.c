/* imap_ask.c - IMAP commands over a connection that libcurl makes, with TLS and login. What libcurl itself makes of
 * longer answers is not all of them. */
#include "imap_ask.h"

#include <curl/curl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "alloc.h"
#include "net_address.h"

#define CONNECT_MS 5000L
#define PATIENCE_MS 60000L
#define LITERAL_MAX (64u << 20)
#define REFUSAL_MAX (FAULT_WHAT_MAX / 2)

struct imap_asker {
	CURL *curl;
	const char *address;       /* lent */
	char refusal[REFUSAL_MAX]; /* of the login; "": none */
	long patience_ms;          /* for each next word of the server */
	bool is_up;                /* logged in: the socket is ours */
	unsigned tag;
	struct buffer in; /* arrived */
	size_t at;        /* and taken */
};

/* Each line of the login comes as a "header". */
static size_t receive_line(char *data, size_t size, size_t count, void *arg)
{
	char *refusal = arg;
	struct bytes line = bytes_trim(bytes_make(data, size * count));

	if (bytes_starts(line, BYTES_LIT("-ERR ")))
		(void)snprintf(refusal, REFUSAL_MAX, "%.*s", BYTES_FMT(bytes_from(line, 5)));
	line = bytes_from(line, bytes_find(line, ' ') + 1);
	if (bytes_starts(line, BYTES_LIT("NO ")) || bytes_starts(line, BYTES_LIT("BAD ")))
		(void)snprintf(refusal, REFUSAL_MAX, "%.*s", BYTES_FMT(line));
	return size * count;
}

static void set_options(CURL *curl, const struct config *c, const char *address, char *refusal)
{
	const char *ca = config_string(c, "tls_client_ca_file");
	bool is_here = net_address_is_loopback(bytes_of(address));
	bool may_be_plain = is_here || config_switch(c, "allowplaintext");

	(void)curl_easy_setopt(curl, CURLOPT_USERNAME, config_string(c, "mupdate_authname"));
	(void)curl_easy_setopt(curl, CURLOPT_PASSWORD, config_string(c, "mupdate_password"));
	(void)curl_easy_setopt(curl, CURLOPT_USE_SSL, (long)(may_be_plain ? CURLUSESSL_NONE : CURLUSESSL_ALL));
	/* No certificate is for 127.0.0.1. */
	(void)curl_easy_setopt(curl, CURLOPT_SSL_VERIFYHOST, is_here ? 0L : 2L);
	(void)curl_easy_setopt(curl, CURLOPT_SSL_VERIFYPEER, is_here ? 0L : 1L);
	if (ca != NULL)
		(void)curl_easy_setopt(curl, CURLOPT_CAINFO, ca);
	(void)curl_easy_setopt(curl, CURLOPT_CONNECTTIMEOUT_MS, CONNECT_MS);
	(void)curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
	(void)curl_easy_setopt(curl, CURLOPT_PROXY, "");
	(void)curl_easy_setopt(curl, CURLOPT_HEADERFUNCTION, receive_line);
	(void)curl_easy_setopt(curl, CURLOPT_HEADERDATA, refusal);
	(void)curl_easy_setopt(curl, CURLOPT_CONNECT_ONLY, 1L); /* which has the login in it */
}

struct imap_asker *imap_asker_new(const struct config *config, const struct services *at, struct fault *why)
{
	enum service service = at->at[SERVICE_IMAP][0] != '\0' ? SERVICE_IMAP : SERVICE_IMAPS;
	struct imap_asker *k;
	char *url;

	if (at->at[service][0] == '\0') {
		(void)fault_set(why, FAULT_OPERATOR, "it serves no IMAP");
		return NULL;
	}
	if (config_string(config, "mupdate_password") == NULL) {
		(void)config_fault(config, "mupdate_password", why, "is missing; an administrator asks");
		return NULL;
	}
	k = must_calloc(1, sizeof(*k));
	k->address = at->at[service];
	k->patience_ms = PATIENCE_MS;
	k->curl = curl_easy_init();
	if (k->curl == NULL) {
		free(k);
		(void)fault_set(why, FAULT_OPERATOR, "libcurl cannot be used");
		return NULL;
	}
	url = must_printf("%s://%s/", service_name(service), k->address);
	set_options(k->curl, config, k->address, k->refusal);
	(void)curl_easy_setopt(k->curl, CURLOPT_URL, url);
	free(url);
	return k;
}

static bool wait_for_socket(struct imap_asker *k, short events, struct fault *why)
{
	curl_socket_t fd = CURL_SOCKET_BAD;
	struct pollfd p = { .events = events };

	(void)curl_easy_getinfo(k->curl, CURLINFO_ACTIVESOCKET, &fd);
	p.fd = fd;
	return poll(&p, 1, (int)k->patience_ms) > 0 ||
	       fault_set(why, FAULT_TRANSIENT, "%s did not answer in time", k->address);
}

static bool send_all(struct imap_asker *k, struct bytes b, struct fault *why)
{
	while (b.n > 0) {
		size_t n = 0;
		CURLcode code = curl_easy_send(k->curl, b.p, b.n, &n);

		if (code == CURLE_AGAIN && !wait_for_socket(k, POLLOUT, why))
			return false;
		if (code != CURLE_OK && code != CURLE_AGAIN)
			return fault_set(why, FAULT_TRANSIENT, "%s: %s", k->address, curl_easy_strerror(code));
		b = bytes_from(b, n);
	}
	return true;
}

/* Append the next N bytes to LINE; 0: those up to a line's end. */
static bool receive(struct imap_asker *k, size_t n, struct buffer *line, struct fault *why)
{
	for (;;) {
		struct bytes have = bytes_from(buffer_bytes(&k->in), k->at);
		size_t end = n > 0 ? n - 1 : bytes_find(have, '\n'), got = 0;
		char piece[16384];
		CURLcode code;

		if (end < have.n) {
			buffer_add(line, bytes_sub(have, 0, end + 1));
			k->at += end + 1;
			return true;
		}
		if (n == 0 && have.n > LITERAL_MAX)
			return fault_set(why, FAULT_LIMIT, "%s sends a line without an end", k->address);
		if (k->at > 0)
			memmove(k->in.p, have.p, have.n);
		k->in.n = have.n;
		k->at = 0;
		code = curl_easy_recv(k->curl, piece, sizeof(piece), &got);
		if (code == CURLE_AGAIN && !wait_for_socket(k, POLLIN, why))
			return false;
		if ((code != CURLE_OK && code != CURLE_AGAIN) || (code == CURLE_OK && got == 0))
			return fault_set(why, FAULT_TRANSIENT, "%s has ended the connection", k->address);
		buffer_add(&k->in, bytes_make(piece, got));
	}
}

/* A line, and what follows the literals in it. */
static bool receive_response(struct imap_asker *k, struct buffer *line, struct fault *why)
{
	buffer_clear(line);
	for (;;) {
		struct bytes text;
		size_t open;
		uint64_t n;

		if (!receive(k, 0, line, why))
			return false;
		text = bytes_trim(buffer_bytes(line));
		open = bytes_rfind(text, '{');
		if (open >= text.n || text.p[text.n - 1] != '}' ||
		    !bytes_to_u64(bytes_sub(text, open + 1, text.n - open - 2), LITERAL_MAX, &n))
			return true;
		if (n > 0 && !receive(k, (size_t)n, line, why))
			return false;
	}
}

static bool log_in(struct imap_asker *k, struct fault *why)
{
	char reason[CURL_ERROR_SIZE] = "";
	CURLcode code;

	if (k->is_up)
		return true;
	(void)curl_easy_setopt(k->curl, CURLOPT_ERRORBUFFER, reason);
	code = curl_easy_perform(k->curl);
	(void)curl_easy_setopt(k->curl, CURLOPT_ERRORBUFFER, NULL);
	k->is_up = code == CURLE_OK;
	if (k->is_up)
		return true;
	if (k->refusal[0] != '\0')
		return fault_set(why, FAULT_CLIENT, "%s says: %s", k->address, k->refusal);
	return fault_set(why, FAULT_TRANSIENT, "%s: %s", k->address,
	                 reason[0] != '\0' ? reason : curl_easy_strerror(code));
}

bool imap_asker_send(struct imap_asker *k, struct bytes command, imap_ask_fn *answered, void *arg, struct fault *why)
{
	struct buffer line = { 0 };
	struct bytes text, tag;
	char begin[24];
	bool ok;

	(void)snprintf(begin, sizeof(begin), "R%u ", ++k->tag);
	tag = bytes_of(begin);
	ok = log_in(k, why) && send_all(k, tag, why) && send_all(k, command, why) &&
	     send_all(k, BYTES_LIT("\r\n"), why);
	while (ok && (ok = receive_response(k, &line, why))) {
		text = bytes_trim(buffer_bytes(&line));
		if (bytes_starts(text, tag))
			break;
		if (answered != NULL)
			answered(arg, text);
	}
	if (ok && !bytes_starts_nocase(bytes_from(text, tag.n), BYTES_LIT("OK")))
		ok = fault_set(why, FAULT_CLIENT, "%s says: %.*s", k->address, BYTES_FMT(bytes_from(text, tag.n)));
	buffer_fini(&line);
	return ok;
}

/* * LIST (\Noselect) "/" "" */
static void take_separator(void *arg, struct bytes line)
{
	char *separator = arg;
	size_t at = bytes_find(line, '"');

	if (bytes_starts_nocase(line, BYTES_LIT("* LIST ")) && at + 1 < line.n)
		*separator = (char)line.p[at + 1];
}

bool imap_asker_separator(struct imap_asker *k, char *separator_r, struct fault *why)
{
	*separator_r = '\0';
	return imap_asker_send(k, BYTES_LIT("LIST \"\" \"\""), take_separator, separator_r, why) &&
	       (*separator_r != '\0' ||
	        fault_set(why, FAULT_TRANSIENT, "%s does not tell how levels of names are separated", k->address));
}

static void note_owner_seen(void *arg, struct bytes line)
{
	if (bytes_equal_str(line, "* ENABLED XOWNERSEEN"))
		*(bool *)arg = true;
}

bool imap_asker_use_owner_seen(struct imap_asker *k, bool *is_certain_r, struct fault *why)
{
	*is_certain_r = false;
	return imap_asker_send(k, BYTES_LIT("ENABLE XOWNERSEEN"), note_owner_seen, is_certain_r, why);
}

void imap_asker_act_as(struct imap_asker *k, const char *user)
{
	(void)curl_easy_setopt(k->curl, CURLOPT_LOGIN_OPTIONS, "AUTH=PLAIN");
	(void)curl_easy_setopt(k->curl, CURLOPT_SASL_AUTHZID, user);
}

struct imap_asker *imap_asker_dial(const struct imap_dial *dial, struct fault *why)
{
	struct imap_asker *k = must_calloc(1, sizeof(*k));
	char *url = must_printf("%s://%s/", dial->scheme, dial->address);

	k->address = dial->address;
	k->patience_ms = dial->patience_ms;
	k->curl = curl_easy_init(); /* NULL fails below */
	(void)curl_easy_setopt(k->curl, CURLOPT_URL, url);
	free(url);
	(void)curl_easy_setopt(k->curl, CURLOPT_USE_SSL, (long)(dial->is_plain ? CURLUSESSL_NONE : CURLUSESSL_ALL));
	(void)curl_easy_setopt(k->curl, CURLOPT_SSL_VERIFYHOST, dial->is_unverified ? 0L : 2L);
	(void)curl_easy_setopt(k->curl, CURLOPT_SSL_VERIFYPEER, dial->is_unverified ? 0L : 1L);
	if (dial->ca_file != NULL)
		(void)curl_easy_setopt(k->curl, CURLOPT_CAINFO, dial->ca_file);
	(void)curl_easy_setopt(k->curl, CURLOPT_TIMEOUT_MS, dial->patience_ms);
	(void)curl_easy_setopt(k->curl, CURLOPT_NOSIGNAL, 1L);
	(void)curl_easy_setopt(k->curl, CURLOPT_PROXY, "");
	(void)curl_easy_setopt(k->curl, CURLOPT_CONNECT_ONLY, 1L);
	if (!log_in(k, why))
		imap_asker_free(&k);
	return k;
}

static curl_socket_t share_socket(void *curl, curlsocktype purpose, struct curl_sockaddr *address)
{
	curl_socket_t fd = CURL_SOCKET_BAD;

	(void)purpose;
	(void)address;
	(void)curl_easy_getinfo(curl, CURLINFO_ACTIVESOCKET, &fd);
	return dup(fd);
}

static int skip_connecting(void *arg, curl_socket_t fd, curlsocktype purpose)
{
	(void)arg;
	(void)fd;
	(void)purpose;
	return CURL_SOCKOPT_ALREADY_CONNECTED;
}

struct imap_asker *imap_asker_switch(struct imap_asker *from, const struct config *config, const char *scheme,
                                     struct fault *why)
{
	struct imap_asker *k = must_calloc(1, sizeof(*k));
	char *url = must_printf("%s://%s/", scheme, from->address);

	k->address = from->address;
	k->patience_ms = PATIENCE_MS;
	k->curl = curl_easy_init(); /* NULL fails below */
	set_options(k->curl, config, k->address, k->refusal);
	(void)curl_easy_setopt(k->curl, CURLOPT_URL, url);
	free(url);
	(void)curl_easy_setopt(k->curl, CURLOPT_OPENSOCKETFUNCTION, share_socket);
	(void)curl_easy_setopt(k->curl, CURLOPT_OPENSOCKETDATA, from->curl);
	(void)curl_easy_setopt(k->curl, CURLOPT_SOCKOPTFUNCTION, skip_connecting);
	if (!log_in(k, why))
		imap_asker_free(&k);
	return k;
}

bool imap_asker_write(struct imap_asker *k, struct bytes data, struct fault *why)
{
	return log_in(k, why) && send_all(k, data, why);
}

bool imap_asker_read(struct imap_asker *k, size_t n, struct buffer *to, struct fault *why)
{
	return receive(k, n, to, why);
}

void imap_asker_free(struct imap_asker **kp)
{
	if (*kp == NULL)
		return;
	curl_easy_cleanup((*kp)->curl);
	buffer_fini(&(*kp)->in);
	free(*kp);
	*kp = NULL;
}

bool imap_ask(const struct config *config, const struct services *at, const char *command, long timeout_ms,
              imap_ask_fn *answered, void *arg, struct fault *why)
{
	struct imap_asker *k = imap_asker_new(config, at, why);
	bool ok = k != NULL;

	if (ok) {
		k->patience_ms = timeout_ms;
		ok = imap_asker_send(k, bytes_of(command), answered, arg, why);
	}
	imap_asker_free(&k);
	return ok;
}
