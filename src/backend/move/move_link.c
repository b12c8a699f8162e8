/* move_link.c - greeting, login, then commands and answers. A parcel is a literal: it is taken as it comes, so that a
 * large one is in memory once. */
#include "move_link.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "imap_login.h"
#include "imap_response.h"
#include "imap_writer.h"
#include "log.h"
#include "parcel.h"
#include "role.h"

#define DIAL_MS 3000
#define TALK_MS 60000 /* without a byte while an answer is awaited */
#define LINE_MOST 65536

struct move_link {
	struct conn *conn;
	const struct move_link_events *events;
	void *arg;
	char address[SERVICE_ADDRESS_MAX + 1];
	struct imap_login login;
	bool is_ready, is_dead; /* DEAD: its owner has left it */
	bool has_parcel;        /* its bytes come, LEFT of them */
	uint64_t left;
	struct buffer parcel;
};

static void lose(struct move_link *l, const char *why)
{
	if (l->is_dead)
		return;
	l->is_dead = true;
	conn_abort(l->conn);
	l->events->lost(l->arg, why);
}

static void account_refused(const struct imap_login *login, struct bytes answer)
{
	log_event(LOG_ERROR, "backend.move.auth_refused", LOG_STR("peer", login->address), LOG_BYTES("answer", answer));
}

/* "* XCARRY {n}" has come. */
static void begin_parcel(struct move_link *l, uint64_t n)
{
	if (n > PARCEL_MAX) {
		lose(l, "it sends a parcel that is too large");
		return;
	}
	l->has_parcel = true;
	l->left = n;
}

static void read_total(struct move_link *l, struct bytes text)
{
	uint64_t bytes;

	if (bytes_starts_nocase(text, BYTES_LIT("TOTAL ")) &&
	    bytes_to_u64(bytes_trim(bytes_from(text, strlen("TOTAL "))), UINT64_MAX, &bytes))
		l->events->total(l->arg, bytes);
}

static void read_line(struct move_link *l, struct bytes line, bool has_literal, uint64_t literal)
{
	struct imap_response r;

	if (has_literal && l->events->parcel != NULL && bytes_starts_nocase(line, BYTES_LIT("* XCARRY "))) {
		begin_parcel(l, literal);
	} else if (has_literal || !imap_response_parse(line, &r)) {
		lose(l, "what it says is not understood");
	} else if (r.is_untagged) {
		if (bytes_equal_nocase_str(r.word, "BYE"))
			lose(l, "it ends the connection");
		else if (l->events->total != NULL && bytes_equal_nocase_str(r.word, "XCARRY"))
			read_total(l, r.rest);
	} else if (bytes_equal_str(r.tag, "XC")) {
		conn_set_timeout(l->conn, 0);
		l->events->answered(l->arg, bytes_equal_nocase_str(r.word, "OK"), r.code, r.text);
	}
}

static void login_stepped(struct move_link *l, enum imap_login_result result, const char *why)
{
	if (result == IMAP_LOGIN_FAILED && l->events->refused != NULL) {
		l->events->refused(l->arg, why);
	} else if (result == IMAP_LOGIN_FAILED) {
		lose(l, why);
	} else if (result == IMAP_LOGIN_DONE) {
		l->is_ready = true;
		conn_mark_daemon(l->conn);
		conn_set_timeout(l->conn, 0);
		l->events->ready(l->arg);
	}
}

static bool read_parcel(struct move_link *l, struct bytes in)
{
	struct bytes piece = bytes_sub(in, 0, l->left < in.n ? (size_t)l->left : in.n);
	struct buffer parcel;

	buffer_add(&l->parcel, piece);
	l->left -= piece.n;
	conn_consume(l->conn, piece.n);
	if (l->left > 0)
		return true;
	l->has_parcel = false;
	parcel = l->parcel;
	l->parcel = (struct buffer){ 0 };
	l->events->parcel(l->arg, parcel);
	return true;
}

/* False: no more can be read now. */
static bool read_input(struct move_link *l)
{
	struct bytes in = conn_input(l->conn);
	struct buffer line = { 0 };
	bool has_literal;
	uint64_t literal;
	const char *why = NULL;
	size_t n;

	if (l->is_dead || in.n == 0)
		return false;
	if (l->is_ready && l->events->input != NULL) {
		conn_ack_now(l->conn);
		l->events->input(l->arg, in);
		conn_consume(l->conn, in.n);
		return true;
	}
	if (l->has_parcel)
		return read_parcel(l, in);
	if (!imap_response_segment(in, &n, &has_literal, &literal)) {
		if (in.n > LINE_MOST)
			lose(l, "a line without end");
		else
			conn_want(l->conn, in.n + 1);
		return false;
	}
	conn_want(l->conn, 0);
	buffer_add(&line, bytes_sub(in, 0, n));
	conn_consume(l->conn, n);
	if (l->is_ready) {
		if (n > 2) /* not what ends the line of a parcel */
			read_line(l, buffer_bytes(&line), has_literal, literal);
	} else {
		enum imap_login_result result = imap_login_line(&l->login, l->conn, buffer_bytes(&line), &why);

		login_stepped(l, result, why);
	}
	buffer_fini(&line);
	return true;
}

static void on_input(struct conn *c, void *arg)
{
	(void)c;
	while (read_input(arg))
		;
}

static void on_ready(struct conn *c, void *arg)
{
	struct move_link *l = arg;
	const char *why = NULL;
	enum imap_login_result result;

	if (l->is_dead)
		return;
	conn_set_timeout(c, TALK_MS);
	result = imap_login_ready(&l->login, c, &why);
	login_stepped(l, result, why);
}

static void on_timeout(struct conn *c, void *arg)
{
	(void)c;
	lose(arg, "it says nothing");
}

static void on_closed(struct conn *c, void *arg, const struct fault *why)
{
	struct move_link *l = arg;

	(void)c;
	if (!l->is_dead) {
		l->is_dead = true;
		l->events->lost(l->arg, why == NULL ? "it closed the connection" : why->what);
	}
	imap_login_fini(&l->login);
	buffer_fini(&l->parcel);
	free(l);
}

static const struct conn_events link_events = {
	.on_ready = on_ready, .on_input = on_input, .on_timeout = on_timeout, .on_closed = on_closed
};

struct move_link *move_link_new(struct backend *b, const char *address, const struct move_link_events *events,
                                void *arg)
{
	struct move_link *l = must_calloc(1, sizeof(*l));

	l->events = events;
	l->arg = arg;
	(void)snprintf(l->address, sizeof(l->address), "%s", address);
	l->login = (struct imap_login){ .config = b->cfg,
		                        .tls = b->role->tls_client,
		                        .account = config_string(b->cfg, "mupdate_authname"),
		                        .password = config_string(b->cfg, "mupdate_password"),
		                        .address = l->address,
		                        .user = "",
		                        .on_refused = account_refused };
	if (events->input != NULL) {
		l->login.account = config_string(b->cfg, "proxy_authname");
		l->login.password = config_string(b->cfg, "proxy_password");
	}
	l->conn = conn_dial(loop_current(), l->address, NULL, DIAL_MS, &link_events, l);
	return l;
}

void move_link_free(struct move_link **lp)
{
	struct move_link *l = *lp;

	if (l == NULL)
		return;
	*lp = NULL;
	if (l->is_dead)
		return;
	l->is_dead = true;
	conn_abort(l->conn);
}

void move_link_command(struct move_link *l, const char *verb, const struct bytes *words, size_t count)
{
	struct buffer out = { 0 };

	buffer_addf(&out, "XC %s", verb);
	for (size_t i = 0; i < count; i++) {
		buffer_addf(&out, " {%zu+}\r\n", words[i].n);
		buffer_add(&out, words[i]);
	}
	buffer_add_str(&out, "\r\n");
	conn_set_timeout(l->conn, TALK_MS);
	conn_write(l->conn, buffer_bytes(&out));
	buffer_fini(&out);
}

void move_link_write(struct move_link *l, struct buffer *commands)
{
	conn_set_timeout(l->conn, TALK_MS);
	conn_write_lent(l->conn, buffer_bytes(commands), free, commands->p);
	*commands = (struct buffer){ 0 };
}

void move_link_say(struct move_link *l, const struct bytes *words, size_t count)
{
	move_link_command(l, "XCARRY", words, count);
}

void move_link_pause(struct move_link *l, bool is_paused)
{
	conn_pause(l->conn, is_paused);
}
