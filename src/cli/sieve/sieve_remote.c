/* sieve_remote.c - libcurl has no ManageSieve, so this uses a blocking socket and OpenSSL's BIO. */
#include "sieve_remote.h"

#include <errno.h>
#include <netdb.h>
#include <openssl/ssl.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base64.h"
#include "managesieve_wire.h"
#include "map.h"
#include "net_address.h"
#include "tls.h"

#define REMOTE_TIMEOUT_MS 30000
#define REMOTE_LINES_MAX 10000 /* of one response */

struct sieve_remote {
	const struct sieve_server *server;
	struct arena *arena;
	char host[NET_HOST_MAX];
	BIO *bio;
	int fd; /* of BIO */
	struct buffer in;
	size_t taken;       /* bytes of IN that are the last line */
	struct map scripts; /* the set of names; filled by the first LISTSCRIPTS */
	bool is_listed, is_roost;
	struct bytes active, text;
};

/* False: LINE is malformed. */
typedef bool remote_line_fn(struct sieve_remote *r, struct bytes line);

static void close_remote(void *arg)
{
	struct sieve_remote *r = arg;

	BIO_free_all(r->bio);
	buffer_fini(&r->in);
	map_fini(&r->scripts);
}

/* A call on a socket with a timeout is never restarted. It is interrupted even without a signal, shortly after an event
 * loop that used io_uring has been closed. */
static bool was_interrupted(int result)
{
	const bool was = result <= 0 && errno == EINTR;

	if (was)
		errno = 0;
	return was;
}

static bool connect_patiently(int fd, const struct addrinfo *at)
{
	while (connect(fd, at->ai_addr, at->ai_addrlen) != 0) {
		if (errno != EINTR)
			return false;
	}
	return true;
}

static bool write_remote(struct sieve_remote *r, struct bytes rest)
{
	while (rest.n > 0) {
		const int n = BIO_write(r->bio, rest.p, (int)rest.n);

		if (n > 0)
			rest = bytes_from(rest, (size_t)n);
		else if (!was_interrupted(n))
			return false;
	}
	return true;
}

static bool set_remote_timeout(int fd, uint64_t ms)
{
	const struct timeval timeout = { .tv_sec = (time_t)(ms / 1000), .tv_usec = (suseconds_t)(ms % 1000 * 1000) };

	return setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof(timeout)) == 0 &&
	       setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof(timeout)) == 0;
}

static bool connect_remote(struct sieve_remote *r, uint64_t timeout_ms, struct fault *why)
{
	const struct addrinfo hints = { .ai_socktype = SOCK_STREAM };
	struct addrinfo *all;
	unsigned port;
	int error;

	if (!net_address_split(r->server->address, r->host, &port, why))
		return false;
	error = getaddrinfo(r->host, arena_printf(r->arena, "%u", port), &hints, &all);
	if (error != 0)
		return fault_set(why, FAULT_TRANSIENT, "%s: %s", r->host, gai_strerror(error));
	for (const struct addrinfo *at = all; at != NULL && r->bio == NULL; at = at->ai_next) {
		const int fd = socket(at->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);

		r->fd = fd;
		if (fd >= 0 && set_remote_timeout(fd, timeout_ms) && connect_patiently(fd, at))
			r->bio = BIO_new_socket(fd, BIO_CLOSE);
		error = errno == EINPROGRESS || errno == EALREADY ? ETIMEDOUT : errno;
		if (fd >= 0 && r->bio == NULL)
			(void)close(fd);
	}
	freeaddrinfo(all);
	return r->bio != NULL || fault_errno(why, FAULT_TRANSIENT, error, "cannot connect to %s", r->server->address);
}

/* *LINE_R is valid until the next call. */
static bool read_remote_line(struct sieve_remote *r, struct bytes *line_r, struct fault *why)
{
	enum managesieve_framed framed;
	uint64_t size;

	if (r->taken > 0)
		memmove(r->in.p, r->in.p + r->taken, r->in.n - r->taken);
	r->in.n -= r->taken;
	r->taken = 0;
	while ((framed = managesieve_frame(buffer_bytes(&r->in), &size)) != MANAGESIEVE_COMPLETE) {
		uint8_t piece[16384];
		int n;

		if (framed == MANAGESIEVE_TOO_LONG || size > MANAGESIEVE_FRAME_MAX)
			return fault_set(why, FAULT_LIMIT,
			                 "the server sent more than 1 MiB, which is too large for a script");
		n = BIO_read(r->bio, piece, sizeof(piece));
		if (was_interrupted(n))
			continue;
		if (n <= 0)
			return fault_set(why, FAULT_TRANSIENT, "%s %s", r->server->address,
			                 BIO_should_retry(r->bio) ? "did not answer in time"
			                                          : "has closed the connection");
		buffer_add(&r->in, bytes_make(piece, (size_t)n));
	}
	r->taken = (size_t)size;
	*line_r = bytes_make(r->in.p, r->taken);
	return true;
}

/* Send COMMAND, unless it is empty, and read a response. TAKE may be NULL. A refusal is FAULT_CLIENT. */
static bool ask_remote(struct sieve_remote *r, struct bytes command, remote_line_fn *take, struct fault *why)
{
	struct bytes line = BYTES_NONE;

	if (!write_remote(r, command))
		return fault_set(why, FAULT_TRANSIENT, "%s has closed the connection", r->server->address);
	for (unsigned lines = 0; lines < REMOTE_LINES_MAX; lines++) {
		if (!read_remote_line(r, &line, why))
			return false;
		if (managesieve_read_response(line).status == MANAGESIEVE_OK)
			return true;
		if (managesieve_read_response(line).status != MANAGESIEVE_DATA)
			return fault_set(why, FAULT_CLIENT, "%s answers: %.*s", r->server->address,
			                 BYTES_FMT(bytes_trim(line)));
		if (take != NULL && !take(r, line))
			return fault_set(why, FAULT_CLIENT, "%s sent a malformed response", r->server->address);
	}
	return fault_set(why, FAULT_TRANSIENT, "%s sent an unterminated response", r->server->address);
}

static bool shake_hands_with_remote(struct sieve_remote *r, SSL_CTX *context, struct fault *why)
{
	static const uint8_t protocols[] = "\5" TLS_CLUSTER_PROTOCOL "\13managesieve";
	const char *ca_file = r->server->ca_file;
	SSL *ssl = NULL;
	BIO *tls;
	int result = 0;

	if (ca_file != NULL ? !SSL_CTX_load_verify_file(context, ca_file) : !SSL_CTX_set_default_verify_paths(context))
		return fault_set(why, FAULT_OPERATOR, "cannot read the CAs of %s",
		                 ca_file != NULL ? ca_file : "the system");
	SSL_CTX_set_verify(context, r->server->is_unverified ? SSL_VERIFY_NONE : SSL_VERIFY_PEER, NULL);
	if (r->server->is_in_cluster)
		(void)SSL_CTX_set_alpn_protos(context, protocols, sizeof(protocols) - 1);
	if ((tls = BIO_new_ssl(context, 1)) == NULL)
		return fault_set(why, FAULT_OPERATOR, "OpenSSL cannot be used");
	r->bio = BIO_push(tls, r->bio);
	(void)BIO_get_ssl(tls, &ssl);
	if (SSL_set1_host(ssl, r->host) && SSL_set_tlsext_host_name(ssl, r->host)) {
		do {
			result = (int)BIO_do_handshake(tls);
		} while (was_interrupted(result));
	}
	if (result > 0)
		return true;
	return fault_set(why, FAULT_OPERATOR, "TLS with %s has failed: %s", r->server->address,
	                 SSL_get_verify_result(ssl) != X509_V_OK
	                         ? X509_verify_cert_error_string(SSL_get_verify_result(ssl))
	                         : "the handshake was not completed");
}

static bool start_remote_tls(struct sieve_remote *r, struct fault *why)
{
	SSL_CTX *context;
	bool ok;

	if (!ask_remote(r, BYTES_LIT("STARTTLS\r\n"), NULL, why)) {
		why->kind = FAULT_OPERATOR;
		return fault_context(why, "STARTTLS has failed (--no-tls turns it off)");
	}
	r->taken = r->in.n; /* nothing that came in clear counts as protected */
	context = SSL_CTX_new(TLS_client_method());
	ok = context != NULL ? shake_hands_with_remote(r, context, why)
	                     : fault_set(why, FAULT_OPERATOR, "OpenSSL cannot be used");
	SSL_CTX_free(context);
	return ok && ask_remote(r, BYTES_NONE, NULL, why);
}

static bool take_remote_capability(struct sieve_remote *r, struct bytes line)
{
	r->is_roost |= bytes_starts(line, BYTES_LIT("\"IMPLEMENTATION\" \"Roost"));
	return true;
}

struct sieve_remote *sieve_remote_connect(const struct sieve_server *server, struct arena *a, struct fault *why)
{
	const uint64_t timeout_ms = server->timeout_ms > 0 ? server->timeout_ms : REMOTE_TIMEOUT_MS;
	struct sieve_remote *r = arena_alloc(a, sizeof(*r));

	*r = (struct sieve_remote){ .server = server, .arena = a };
	arena_on_free(a, close_remote, r);
	if (!connect_remote(r, server->greeting_ms > 0 ? server->greeting_ms : timeout_ms, why) ||
	    !ask_remote(r, BYTES_NONE, take_remote_capability, why))
		return NULL;
	(void)set_remote_timeout(r->fd, timeout_ms); /* it has just worked with another value */
	return r;
}

bool sieve_remote_is_roost(const struct sieve_remote *r)
{
	return r->is_roost;
}

/* XOAUTH2 reports an error in a challenge, and waits for an empty response before it refuses the login. */
static bool answer_remote_challenge(struct sieve_remote *r, struct bytes line)
{
	struct bytes challenge;

	return !managesieve_read_string(line, r->arena, &challenge) || write_remote(r, BYTES_LIT("\"\"\r\n"));
}

bool sieve_remote_log_in(struct sieve_remote *r, const char *mechanism, struct bytes response, struct fault *why)
{
	struct buffer command = { 0 };
	bool ok;

	if (!r->server->is_plain && !start_remote_tls(r, why))
		return false;
	buffer_addf(&command, "AUTHENTICATE \"%s\" {%zu+}\r\n%.*s\r\n", mechanism, response.n, BYTES_FMT(response));
	ok = ask_remote(r, buffer_bytes(&command), strcmp(mechanism, "PLAIN") != 0 ? answer_remote_challenge : NULL,
	                why);
	/* A server may quote what it has not understood. */
	if (!ok && bytes_search(buffer_bytes(&r->in), bytes_sub(response, 0, 8)) < r->in.n)
		(void)fault_set(why, FAULT_CLIENT, "%s refuses the login", r->server->address);
	buffer_fini(&command);
	return ok;
}

struct sieve_remote *sieve_remote_open(const struct sieve_server *server, struct bytes user, struct arena *a,
                                       struct fault *why)
{
	struct sieve_remote *r = sieve_remote_connect(server, a, why);
	struct buffer plain = { 0 }, encoded = { 0 };

	buffer_addf(&plain, "%.*s%c%s%c%s", BYTES_FMT(user), 0, server->master, 0, server->password);
	base64_encode(&encoded, buffer_bytes(&plain));
	if (r != NULL && !sieve_remote_log_in(r, "PLAIN", buffer_bytes(&encoded), why))
		r = NULL;
	buffer_fini(&plain);
	buffer_fini(&encoded);
	return r;
}

static bool take_remote_name(struct sieve_remote *r, struct bytes line)
{
	struct cursor c = cursor_of(line);
	struct bytes name;

	if (!managesieve_take_string(&c, r->arena, &name))
		return false;
	(void)map_put(&r->scripts, name, r);
	if (!bytes_equal_nocase_str(bytes_trim(cursor_rest(&c)), "ACTIVE"))
		return bytes_trim(cursor_rest(&c)).n == 0;
	r->active = arena_copy(r->arena, name);
	return name.n > 0;
}

bool sieve_remote_active(struct sieve_remote *r, struct bytes *name_r, struct fault *why)
{
	r->is_listed = r->is_listed || ask_remote(r, BYTES_LIT("LISTSCRIPTS\r\n"), take_remote_name, why);
	*name_r = r->active;
	return r->is_listed;
}

const struct map *sieve_remote_names(const struct sieve_remote *r)
{
	return &r->scripts;
}

static bool take_remote_text(struct sieve_remote *r, struct bytes line)
{
	struct cursor c = cursor_of(line);
	struct bytes text;

	if (r->text.p != NULL || !managesieve_take_string(&c, r->arena, &text))
		return bytes_trim(line).n == 0;
	r->text = bytes_make(arena_str(r->arena, text), text.n);
	return true;
}

/* Cyrus's refusal of a missing script has no response code, so the list decides whether it exists. */
bool sieve_remote_get(struct sieve_remote *r, struct bytes name, struct bytes *text_r, struct fault *why)
{
	struct buffer command = { 0 };
	struct bytes active;
	bool ok = sieve_remote_active(r, &active, why);

	r->text = BYTES_NONE;
	if (ok && map_get(&r->scripts, name) != NULL) {
		buffer_addf(&command, "GETSCRIPT {%zu+}\r\n", name.n);
		buffer_add(&command, name);
		buffer_add_str(&command, "\r\n");
		ok = ask_remote(r, buffer_bytes(&command), take_remote_text, why) &&
		     (r->text.p != NULL ||
		      fault_set(why, FAULT_CLIENT, "%s did not send the script's text", r->server->address));
	}
	buffer_fini(&command);
	*text_r = r->text;
	return ok;
}

/* Replace WHY with the reason in the server's last line, if that is a refusal. */
static bool explain_remote_refusal(struct sieve_remote *r, struct fault *why)
{
	const struct bytes line = bytes_make(r->in.p, r->taken);
	const struct managesieve_response response = managesieve_read_response(line);
	const size_t quote = bytes_find(line, '"'), literal = bytes_find(line, '{');
	struct cursor c = cursor_of(bytes_from(line, quote < literal ? quote : literal));
	struct bytes text;

	if (response.status == MANAGESIEVE_BYE || bytes_equal_str(response.code, "TRYLATER"))
		why->kind = FAULT_TRANSIENT;
	else if (bytes_starts(response.code, BYTES_LIT("QUOTA")) || bytes_equal_str(response.code, "ACTIVE"))
		why->kind = FAULT_LIMIT;
	return response.status != MANAGESIEVE_DATA && managesieve_take_string(&c, r->arena, &text) &&
	       fault_set(why, why->kind, "%.*s", BYTES_FMT(text));
}

static bool change_remote(struct sieve_remote *r, const char *verb, const struct bytes *args, size_t count,
                          struct fault *why)
{
	struct buffer command = { 0 };
	bool ok;

	buffer_add_str(&command, verb);
	for (size_t i = 0; i < count; i++) {
		buffer_addf(&command, " {%zu+}\r\n", args[i].n);
		buffer_add(&command, args[i]);
	}
	buffer_add_str(&command, "\r\n");
	ok = ask_remote(r, buffer_bytes(&command), NULL, why);
	buffer_fini(&command);
	return ok || (why->kind == FAULT_CLIENT && explain_remote_refusal(r, why));
}

bool sieve_remote_put(struct sieve_remote *r, struct bytes name, struct bytes text, struct fault *why)
{
	return change_remote(r, "PUTSCRIPT", (struct bytes[]){ name, text }, 2, why);
}

bool sieve_remote_activate(struct sieve_remote *r, struct bytes name, struct fault *why)
{
	return change_remote(r, "SETACTIVE", &name, 1, why);
}

bool sieve_remote_delete(struct sieve_remote *r, struct bytes name, struct fault *why)
{
	return change_remote(r, "DELETESCRIPT", &name, 1, why);
}
