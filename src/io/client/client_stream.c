/* client_stream.c - libcurl opens the connection in its "connect only" mode, and then only moves bytes: its own
 * handling of commands loses parts of long IMAP responses, and cannot add parameters to SMTP's MAIL. */
#include "client_stream.h"

#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>

#include "alloc.h"
#include "client_private.h"
#include "clock.h"
#include "host_lookup.h"
#include "http_url.h"

#define STREAM_POLL_MS 100
#define STREAM_READ_SIZE 16384

struct client_stream {
	CURL *curl; /* NULL: libcurl cannot be used */
	char *address;
	struct curl_slist *route; /* from the name in the URL to ADDRESS; NULL: they are the same */
	char *named_address;      /* NULL: host_lookup.h is not used */
	struct curl_slist *resolved;
	bool is_open, has_login, has_failed_tls;
	uint64_t idle_timeout_ms, deadline_ms;
	bool (*is_cancelled)(void *arg);
	void (*on_opening_line)(void *arg, struct bytes line);
	void *arg;

	const char *error;
	char detail[CURL_ERROR_SIZE];
	char rejection[FAULT_WHAT_MAX / 2]; /* the server's reply to a failed login; empty: none */

	struct bytes unread; /* in INPUT */
	uint8_t input[STREAM_READ_SIZE];
};

static void note_login_rejection(struct client_stream *s, struct bytes line)
{
	const struct bytes rest = bytes_from(line, bytes_find(line, ' ') + 1);

	if (bytes_starts(line, BYTES_LIT("-ERR ")) || bytes_starts(rest, BYTES_LIT("NO ")) ||
	    bytes_starts(rest, BYTES_LIT("BAD ")))
		(void)snprintf(s->rejection, sizeof(s->rejection), "%.*s", BYTES_FMT(rest));
}

static size_t receive_opening_line(char *data, size_t size, size_t count, void *arg)
{
	const struct bytes line = bytes_trim(bytes_make(data, size * count));
	struct client_stream *s = arg;

	if (s->has_login)
		note_login_rejection(s, line);
	if (s->on_opening_line != NULL)
		s->on_opening_line(s->arg, line);
	return size * count;
}

static bool is_stream_cancelled(const struct client_stream *s)
{
	return s->is_cancelled != NULL && s->is_cancelled(s->arg);
}

static int check_opening(void *arg, curl_off_t to_receive, curl_off_t received, curl_off_t to_send, curl_off_t sent)
{
	(void)to_receive, (void)received, (void)to_send, (void)sent;
	return is_stream_cancelled(arg);
}

static curl_socket_t stream_socket(const struct client_stream *s)
{
	curl_socket_t fd = CURL_SOCKET_BAD;

	if (s->curl != NULL)
		(void)libcurl.curl_easy_getinfo(s->curl, CURLINFO_ACTIVESOCKET, &fd);
	return fd;
}

static curl_socket_t copy_stream_socket(void *stream, curlsocktype purpose, struct curl_sockaddr *address)
{
	(void)purpose, (void)address;
	return fcntl(stream_socket(stream), F_DUPFD_CLOEXEC, 0);
}

static int skip_connecting(void *arg, curl_socket_t fd, curlsocktype purpose)
{
	(void)arg, (void)fd, (void)purpose;
	return CURL_SOCKOPT_ALREADY_CONNECTED;
}

static CURL *new_stream_handle(struct client_stream *s, const struct client_stream_options *o)
{
	struct client_curl_options options = { .protocols = o->scheme,
		                               .tls = o->tls,
		                               .user = o->user,
		                               .password = o->password,
		                               .timeout_ms = o->open_timeout_ms,
		                               .connect_timeout_ms = o->connect_timeout_ms,
		                               .error = s->detail };
	struct buffer url = { 0 };
	CURL *curl;

	buffer_addf(&url, "%s://%s/", o->scheme, o->examined_name != NULL ? o->examined_name : o->address);
	http_percent_encode(&url, bytes_of(o->helo_name));
	buffer_add_u8(&url, '\0');
	options.url = (const char *)url.p;
	curl = client_curl_new(&options);
	if (o->socket_path == NULL && o->examined_name == NULL)
		s->named_address = client_curl_named_address(options.url);
	buffer_fini(&url);
	return curl;
}

/* Without its route, the stream would connect to whatever the name resolves to. */
static void prepare_examination(struct client_stream *s)
{
	char *route = must_printf("::%s", s->address);

	s->route = libcurl.curl_slist_append(NULL, route);
	free(route);
	if (s->route == NULL || libcurl.curl_easy_setopt(s->curl, CURLOPT_CONNECT_TO, s->route) != CURLE_OK ||
	    libcurl.curl_easy_setopt(s->curl, CURLOPT_CERTINFO, 1L) != CURLE_OK) {
		libcurl.curl_easy_cleanup(s->curl);
		s->curl = NULL;
	}
}

struct client_stream *client_stream_new(const struct client_stream_options *o)
{
	struct client_stream *s = must_calloc(1, sizeof(*s));

	s->address = must_strdup(o->address);
	s->has_login = o->user != NULL;
	s->idle_timeout_ms = o->idle_timeout_ms != 0 ? o->idle_timeout_ms : CLIENT_DEFAULT_TIMEOUT_MS;
	s->deadline_ms = UINT64_MAX;
	s->is_cancelled = o->is_cancelled;
	s->on_opening_line = o->on_opening_line;
	s->arg = o->arg;
	s->curl = new_stream_handle(s, o);
	if (s->curl != NULL && o->examined_name != NULL)
		prepare_examination(s);
	if (s->curl == NULL)
		return s;
	(void)libcurl.curl_easy_setopt(s->curl, CURLOPT_CONNECT_ONLY, 1L);
	(void)libcurl.curl_easy_setopt(s->curl, CURLOPT_UNIX_SOCKET_PATH, o->socket_path);
	(void)libcurl.curl_easy_setopt(s->curl, CURLOPT_USE_SSL,
	                               (long)(o->is_plain ? CURLUSESSL_NONE : CURLUSESSL_ALL));
	(void)libcurl.curl_easy_setopt(s->curl, CURLOPT_SERVER_RESPONSE_TIMEOUT,
	                               (long)((o->open_timeout_ms + 999) / 1000));
	(void)libcurl.curl_easy_setopt(s->curl, CURLOPT_HEADERFUNCTION, receive_opening_line);
	(void)libcurl.curl_easy_setopt(s->curl, CURLOPT_HEADERDATA, s);
	(void)libcurl.curl_easy_setopt(s->curl, CURLOPT_NOPROGRESS, 0L);
	(void)libcurl.curl_easy_setopt(s->curl, CURLOPT_XFERINFOFUNCTION, check_opening);
	(void)libcurl.curl_easy_setopt(s->curl, CURLOPT_XFERINFODATA, s);
	if (o->authzid != NULL)
		client_stream_act_as(s, o->authzid);
	if (o->upgrade_of != NULL) {
		(void)libcurl.curl_easy_setopt(s->curl, CURLOPT_OPENSOCKETFUNCTION, copy_stream_socket);
		(void)libcurl.curl_easy_setopt(s->curl, CURLOPT_OPENSOCKETDATA, o->upgrade_of);
		(void)libcurl.curl_easy_setopt(s->curl, CURLOPT_SOCKOPTFUNCTION, skip_connecting);
	}
	return s;
}

void client_stream_free(struct client_stream **s)
{
	if (*s == NULL)
		return;
	if ((*s)->curl != NULL)
		libcurl.curl_easy_cleanup((*s)->curl);
	if ((*s)->route != NULL)
		libcurl.curl_slist_free_all((*s)->route);
	if ((*s)->resolved != NULL)
		libcurl.curl_slist_free_all((*s)->resolved);
	free((*s)->named_address);
	free((*s)->address);
	free(*s);
	*s = NULL;
}

void client_stream_act_as(struct client_stream *s, const char *user)
{
	if (s->curl == NULL)
		return;
	(void)libcurl.curl_easy_setopt(s->curl, CURLOPT_LOGIN_OPTIONS, "AUTH=PLAIN");
	(void)libcurl.curl_easy_setopt(s->curl, CURLOPT_SASL_AUTHZID, user);
}

void client_stream_set_deadline(struct client_stream *s, uint64_t deadline_ms)
{
	s->deadline_ms = deadline_ms;
}

const char *client_stream_address(const struct client_stream *s)
{
	return s->address;
}

const char *client_stream_error(const struct client_stream *s)
{
	return s->error;
}

const char *client_stream_rejection(const struct client_stream *s)
{
	return s->rejection;
}

static bool ends_stream_lookup(void *arg)
{
	const struct client_stream *s = arg;

	return is_stream_cancelled(s) || clock_mono_ms() >= s->deadline_ms;
}

bool client_stream_open(struct client_stream *s, struct fault *why)
{
	CURLcode code;

	if (s->is_open)
		return true;
	s->rejection[0] = '\0';
	if (s->curl != NULL && s->named_address != NULL) {
		host_lookup_wait(s->named_address, ends_stream_lookup, s);
		if (!client_curl_set_addresses(s->curl, s->named_address, &s->resolved, why)) {
			s->error = client_curl_error(CURLE_COULDNT_RESOLVE_HOST);
			return false;
		}
	}
	code = s->curl != NULL ? libcurl.curl_easy_perform(s->curl) : CURLE_FAILED_INIT;
	s->is_open = code == CURLE_OK;
	s->has_failed_tls = code == CURLE_USE_SSL_FAILED || code == CURLE_SSL_CONNECT_ERROR;
	if (s->is_open)
		return true;
	s->error = client_curl_error(code);
	if (s->rejection[0] != '\0')
		return fault_set(why, FAULT_CLIENT, "%s says: %s", s->address, s->rejection);
	return fault_set(why, FAULT_TRANSIENT, "%s: %s", s->address, s->detail[0] != '\0' ? s->detail : s->error);
}

bool client_stream_examine(struct client_stream *s, struct buffer *chain)
{
	const struct bytes label = BYTES_LIT("Cert:");
	struct curl_certinfo *info = NULL;

	if (!client_stream_open(s, NULL))
		return s->has_failed_tls;
	if (libcurl.curl_easy_getinfo(s->curl, CURLINFO_CERTINFO, &info) != CURLE_OK || info == NULL)
		return false;
	for (int i = 0; i < info->num_of_certs; i++) {
		for (const struct curl_slist *field = info->certinfo[i]; field != NULL; field = field->next) {
			if (bytes_starts(bytes_of(field->data), label))
				buffer_add_str(chain, field->data + label.n);
		}
	}
	return info->num_of_certs > 0;
}

static bool fail_with_timeout(struct client_stream *s, struct fault *why)
{
	s->error = "it did not answer in time";
	return fault_set(why, FAULT_TRANSIENT, "%s did not answer in time", s->address);
}

/* Checked before each read and write, so that a server that is never idle cannot hold the caller either. */
static bool has_time_left(struct client_stream *s, struct fault *why)
{
	return (clock_mono_ms() < s->deadline_ms && !is_stream_cancelled(s)) || fail_with_timeout(s, why);
}

static bool wait_for_stream(struct client_stream *s, short events, struct fault *why)
{
	const uint64_t until_ms = clock_mono_ms() + s->idle_timeout_ms;
	struct pollfd socket = { .fd = stream_socket(s), .events = events };

	while (poll(&socket, 1, STREAM_POLL_MS) <= 0) {
		if (clock_mono_ms() >= until_ms || !has_time_left(s, why))
			return fail_with_timeout(s, why);
	}
	return true;
}

bool client_stream_write(struct client_stream *s, struct bytes data, struct fault *why)
{
	if (!client_stream_open(s, why))
		return false;
	while (data.n > 0 && has_time_left(s, why)) {
		size_t n = 0;
		const CURLcode code = libcurl.curl_easy_send(s->curl, data.p, data.n, &n);

		if (code == CURLE_OK) {
			data = bytes_from(data, n);
		} else if (code != CURLE_AGAIN) {
			s->error = client_curl_error(code);
			return fault_set(why, FAULT_TRANSIENT, "%s: %s", s->address, s->error);
		} else if (!wait_for_stream(s, POLLOUT, why)) {
			return false;
		}
	}
	return data.n == 0;
}

bool client_stream_peek(struct client_stream *s, struct bytes *input_r, struct fault *why)
{
	if (!client_stream_open(s, why))
		return false;
	while (s->unread.n == 0 && has_time_left(s, why)) {
		size_t n = 0;
		const CURLcode code = libcurl.curl_easy_recv(s->curl, s->input, sizeof(s->input), &n);

		if (code == CURLE_OK && n > 0) {
			s->unread = bytes_make(s->input, n);
		} else if (code != CURLE_AGAIN) {
			s->error = code == CURLE_OK ? "it has closed the connection" : client_curl_error(code);
			return fault_set(why, FAULT_TRANSIENT, "%s has ended the connection", s->address);
		} else if (!wait_for_stream(s, POLLIN, why)) {
			return false;
		}
	}
	*input_r = s->unread;
	return s->unread.n > 0;
}

void client_stream_consume(struct client_stream *s, size_t n)
{
	s->unread = bytes_from(s->unread, n);
}

bool client_stream_read_line(struct client_stream *s, size_t max, struct buffer *to, struct fault *why)
{
	for (struct bytes part; client_stream_peek(s, &part, why); max -= part.n) {
		part = bytes_sub(part, 0, bytes_find(part, '\n') + 1);
		if (part.n > max) {
			s->error = "a line of its reply is too long";
			return fault_set(why, FAULT_LIMIT, "%s sent a line that is too long", s->address);
		}
		buffer_add(to, part);
		client_stream_consume(s, part.n);
		if (part.p[part.n - 1] == '\n')
			return true;
	}
	return false;
}
