/* imap_peer.c - see imap_peer.h. Input is consumed as it arrives, so a large literal is in memory only once. */
#include "imap_peer.h"

#include <stdlib.h>

#include "alloc.h"
#include "imap_client.h"
#include "imap_login.h"
#include "log.h"

#define PEER_DIAL_MS 3000
#define PEER_SILENCE_MS 60000 /* while a response is awaited */
#define PEER_MAX_LINE 65536

struct imap_peer {
	const struct imap_peer_class *class;
	void *arg;
	struct conn *conn;
	char *server, *address;
	struct imap_login login;
	struct imap_client *client;
	bool is_ready;
	bool is_ended; /* the owner no longer knows it; it is freed when the connection has closed */
};

static void lose_peer(struct imap_peer *p, const char *why)
{
	if (p->is_ended)
		return;
	p->is_ended = true;
	conn_abort(p->conn);
	p->class->lost(p->arg, why);
}

static void log_refused_account(const struct imap_login *login, struct bytes answer)
{
	log_event(LOG_ERROR, "backend.move.auth_refused", LOG_STR("peer", login->address), LOG_BYTES("answer", answer));
}

static void handle_login_result(struct imap_peer *p, enum imap_login_result result, const char *why)
{
	if (result == IMAP_LOGIN_FAILED && p->class->refused != NULL) {
		p->class->refused(p->arg, why);
	} else if (result == IMAP_LOGIN_FAILED) {
		lose_peer(p, why);
	} else if (result == IMAP_LOGIN_DONE) {
		p->is_ready = true;
		p->client->input.limits.literal = p->class->max_literal;
		p->client->input.limits.response += p->class->max_literal;
		conn_mark_daemon(p->conn);
		conn_set_timeout(p->conn, 0);
		p->class->ready(p->arg);
	}
}

static void flush_peer_output(struct imap_peer *p)
{
	for (struct bytes data; imap_client_output(p->client, &data);)
		conn_write(p->conn, data);
}

static void read_command_response(struct imap_peer *p, struct bytes in)
{
	const struct imap_response *r = &p->client->response;
	struct bytes rest = in;
	struct fault why;
	const enum imap_client_event event = imap_client_input(p->client, &rest, &why);

	conn_consume(p->conn, in.n - rest.n);
	switch (event) {
	case IMAP_CLIENT_MORE:
		flush_peer_output(p);
		break;
	case IMAP_CLIENT_UNTAGGED:
		if (bytes_equal_nocase_str(r->word, "BYE"))
			lose_peer(p, "it ends the connection");
		else if (p->class->untagged != NULL)
			p->class->untagged(p->arg, r);
		break;
	case IMAP_CLIENT_DONE:
		conn_set_timeout(p->conn, 0);
		p->class->answered(p->arg, bytes_equal_nocase_str(r->word, "OK"), r->code, r->text);
		break;
	case IMAP_CLIENT_BROKEN:
		lose_peer(p, why.what);
		break;
	}
}

static void on_peer_input(struct conn *c, void *arg)
{
	struct imap_peer *p = arg;

	for (struct bytes in; !p->is_ended && (in = conn_input(c)).n > 0;) {
		if (!p->is_ready) {
			const char *why = NULL;
			const enum imap_login_result result = imap_login_read(&p->login, c, &why);

			handle_login_result(p, result, why);
		} else if (p->class->raw_input == NULL) {
			read_command_response(p, in);
		} else {
			conn_ack_now(c);
			p->class->raw_input(p->arg, in);
			conn_consume(c, in.n);
		}
	}
}

static void on_peer_connected(struct conn *c, void *arg)
{
	struct imap_peer *p = arg;
	enum imap_login_result result;
	const char *why = NULL;

	if (p->is_ended)
		return;
	conn_set_timeout(c, PEER_SILENCE_MS);
	result = imap_login_ready(&p->login, c, &why);
	handle_login_result(p, result, why);
}

static void on_peer_timeout(struct conn *c, void *arg)
{
	(void)c;
	lose_peer(arg, "it did not answer in time");
}

static void on_peer_closed(struct conn *c, void *arg, const struct fault *why)
{
	struct imap_peer *p = arg;

	(void)c;
	if (!p->is_ended) {
		p->is_ended = true;
		p->class->lost(p->arg, why == NULL ? "it closed the connection" : why->what);
	}
	imap_login_fini(&p->login);
	imap_client_free(&p->client);
	free(p->server);
	free(p->address);
	free(p);
}

struct imap_peer *imap_peer_new(const struct imap_peer_class *class, const struct config *config,
                                struct tls_context *tls, const char *server, const char *address, void *arg)
{
	static const struct conn_events events = { .on_ready = on_peer_connected,
		                                   .on_input = on_peer_input,
		                                   .on_timeout = on_peer_timeout,
		                                   .on_closed = on_peer_closed };
	struct imap_peer *p = must_calloc(1, sizeof(*p));

	p->class = class;
	p->arg = arg;
	p->server = must_strdup(server);
	p->address = must_strdup(address);
	p->client = imap_client_new(NULL);
	p->client->name = "it";
	p->client->input.limits = (struct imap_limits){ .line = PEER_MAX_LINE, .response = 2 * PEER_MAX_LINE };
	p->login = (struct imap_login){ .config = config,
		                        .tls = tls,
		                        .address = p->address,
		                        .as = { .server = p->server,
		                                .account = config_string(config, "mupdate_authname"),
		                                .password = config_string(config, "mupdate_password"),
		                                .user = "" },
		                        .on_refused = log_refused_account };
	if (class->is_cyrus)
		p->login.as = backend_login_at_cyrus(config, "");
	p->conn = conn_dial(loop_current(), p->address, NULL, PEER_DIAL_MS, &events, p);
	return p;
}

void imap_peer_free(struct imap_peer **p)
{
	struct imap_peer *peer = *p;

	*p = NULL;
	if (peer == NULL || peer->is_ended)
		return;
	peer->is_ended = true;
	conn_abort(peer->conn);
}

void imap_peer_command(struct imap_peer *p, const char *name, const struct bytes *words, size_t count)
{
	struct buffer command = { 0 };

	buffer_add_str(&command, name);
	for (size_t i = 0; i < count; i++) {
		buffer_addf(&command, " {%zu+}\r\n", words[i].n);
		buffer_add(&command, words[i]);
	}
	conn_set_timeout(p->conn, PEER_SILENCE_MS);
	imap_client_start(p->client, buffer_bytes(&command));
	flush_peer_output(p);
	buffer_fini(&command);
}

struct buffer imap_peer_detach_literal(struct imap_peer *p)
{
	return imap_collector_detach_literal(&p->client->input);
}

void imap_peer_write_raw(struct imap_peer *p, struct buffer *data)
{
	conn_set_timeout(p->conn, PEER_SILENCE_MS);
	conn_write_lent(p->conn, buffer_bytes(data), free, data->p);
	*data = (struct buffer){ 0 };
}

void imap_peer_pause(struct imap_peer *p, bool is_paused)
{
	conn_pause(p->conn, is_paused);
}
