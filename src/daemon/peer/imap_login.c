/* imap_login.c - greeting, STARTTLS, AUTHENTICATE, capabilities: of the OK's code as most servers tell them, else
 * asked for. */
#include "imap_login.h"

#include <stdio.h>
#include <string.h>

#include "base64.h"
#include "imap_response.h"
#include "peer_link.h"
#include "policy.h"
#include "released_texts.h"
#include "ticket_store.h"

/* More is not looked at. */
#define CAPABILITIES_MAX 8192
#define MAX_LOGIN_LINE 65536

static enum imap_login_result fail(const char **why_r, const char *why)
{
	*why_r = why;
	return IMAP_LOGIN_FAILED;
}

static void send_base64(struct conn *c, const char *prefix, struct bytes raw)
{
	struct buffer out = { 0 };

	buffer_add_str(&out, prefix);
	if (raw.n == 0 && prefix[0] != '\0')
		buffer_add_u8(&out, '=');
	base64_encode(&out, raw);
	buffer_add_str(&out, "\r\n");
	conn_write(c, buffer_bytes(&out));
	buffer_fini(&out);
}

static enum imap_login_result authenticate(struct imap_login *g, struct conn *c, const char **why_r)
{
	const struct config *cfg = g->config;
	bool is_plain = auth_may_send_plain(cfg, conn_is_tls(c), conn_is_loopback(c)) &&
	                (conn_ends_tls(c) || !g->refuses_plain);
	const char *mechanism = is_plain ? "PLAIN" : "SCRAM-SHA-256";
	enum imap_login_result result = IMAP_LOGIN_MORE;
	struct buffer first = { 0 };
	char prefix[64];
	struct fault why;

	if (!peer_link_may_login(cfg, c, g->address, why_r))
		return IMAP_LOGIN_FAILED;
	g->sasl = backend_login_begin(cfg, mechanism, &g->as);
	if (g->sasl == NULL || sasl_client_step(g->sasl, BYTES_NONE, &first, &why) == SASL_FAIL) {
		result = fail(why_r, "cannot authenticate");
	} else {
		(void)snprintf(prefix, sizeof(prefix), "FA AUTHENTICATE %s ",
		               g->as.ticket != 0 ? SASL_TICKET : mechanism);
		g->state = IMAP_LOGIN_AUTH;
		if (g->position != NULL)
			position_line_send(g->position, c);
		send_base64(c, prefix, buffer_bytes(&first));
	}
	buffer_fini(&first);
	return result;
}

static enum imap_login_result on_greeting(struct imap_login *g, struct conn *c, const struct imap_response *r,
                                          const char **why_r)
{
	if (released_text_is(r->rest, RELEASED_NOT_PRIVILEGED))
		return fail(why_r, "its privileged_networks does not have this host's address");
	if (bytes_equal_nocase_str(r->word, "BYE")) {
		const enum cause cause = cause_of_error(&g->report, r->text);

		g->refusal = cause_scope(cause);
		return fail(why_r,
		            cause == CAUSE_CONNECTION_LIMIT ? "it has too many connections" : "it is not the master");
	}
	if (!r->is_untagged || !bytes_equal_nocase_str(r->word, "OK"))
		return fail(why_r, "it does not greet");
	g->refuses_plain = bytes_search(r->code, BYTES_LIT("AUTH=")) < r->code.n &&
	                   bytes_search(r->code, BYTES_LIT("AUTH=PLAIN")) == r->code.n;
	if (g->position != NULL)
		g->position->is_offered = bytes_has_word(r->code, BYTES_LIT(POSITION_CAPABILITY));
	/* A greeting need not list capabilities: then STARTTLS is tried. */
	if (!conn_is_tls(c) && !conn_is_loopback(c) && peer_link_uses_tls(g->config) &&
	    (r->code.n == 0 || bytes_search(r->code, BYTES_LIT("STARTTLS")) < r->code.n)) {
		g->state = IMAP_LOGIN_STARTTLS;
		conn_write(c, BYTES_LIT("FT STARTTLS\r\n"));
		return IMAP_LOGIN_MORE;
	}
	return authenticate(g, c, why_r);
}

static enum imap_login_result on_starttls(struct imap_login *g, struct conn *c, const struct imap_response *r,
                                          const char **why_r)
{
	if (r->is_untagged)
		return IMAP_LOGIN_MORE;
	if (!bytes_equal_str(r->tag, "FT") || !bytes_equal_nocase_str(r->word, "OK"))
		return authenticate(g, c, why_r); /* if it may go on without */
	conn_start_tls_client(c, g->tls);
	return IMAP_LOGIN_MORE;
}

static void keep(struct imap_login *g, struct bytes list)
{
	buffer_clear(&g->capabilities);
	buffer_add(&g->capabilities, bytes_trim(bytes_sub(list, 0, CAPABILITIES_MAX)));
}

static enum imap_login_result on_auth(struct imap_login *g, struct conn *c, const struct imap_response *r,
                                      const char **why_r)
{
	enum imap_login_result result = IMAP_LOGIN_MORE;
	struct buffer raw = { 0 }, out = { 0 };
	struct fault why;

	if (r->is_continuation) {
		if (!base64_decode(&raw, bytes_trim(r->rest)) ||
		    sasl_client_step(g->sasl, buffer_bytes(&raw), &out, &why) == SASL_FAIL)
			result = fail(why_r, "its challenge is wrong");
		else
			send_base64(c, "", buffer_bytes(&out));
	} else if (bytes_equal_str(r->tag, "FA") && bytes_equal_nocase_str(r->code, "UNAVAILABLE")) {
		/* Nothing is wrong with the account. */
		g->refusal = cause_scope_of_error(&g->report, r->text);
		result = fail(why_r, ticket_store_refused(g->as.ticket, cause_of_error(&g->report, r->text),
		                                          "it is not the master, or has a problem"));
	} else if (bytes_equal_str(r->tag, "FA") && !bytes_equal_nocase_str(r->word, "OK")) {
		g->is_refused = true;
		g->on_refused(g, r->rest);
		result = fail(why_r, "it refuses this daemon's account");
	} else if (bytes_equal_str(r->tag, "FA") && bytes_starts_nocase(r->code, BYTES_LIT("CAPABILITY "))) {
		keep(g, bytes_from(r->code, strlen("CAPABILITY ")));
		result = IMAP_LOGIN_DONE;
	} else if (bytes_equal_str(r->tag, "FA")) {
		g->state = IMAP_LOGIN_ASKING;
		conn_write(c, BYTES_LIT("FC CAPABILITY\r\n"));
	}
	buffer_fini(&raw);
	buffer_fini(&out);
	return result;
}

enum imap_login_result imap_login_line(struct imap_login *g, struct conn *c, struct bytes line, const char **why_r)
{
	struct imap_response r;

	if (cause_line_read(&g->report, line))
		return IMAP_LOGIN_MORE;
	if (!imap_response_parse(line, &r))
		return fail(why_r, "what it says is not IMAP");
	if (r.is_untagged && bytes_equal_nocase_str(r.word, "BYE") && g->state != IMAP_LOGIN_GREETING)
		return fail(why_r, "it is not the master");
	switch (g->state) {
	case IMAP_LOGIN_GREETING:
		return on_greeting(g, c, &r, why_r);
	case IMAP_LOGIN_STARTTLS:
		return on_starttls(g, c, &r, why_r);
	case IMAP_LOGIN_AUTH:
		return on_auth(g, c, &r, why_r);
	case IMAP_LOGIN_ASKING:
		if (r.is_untagged && bytes_equal_nocase_str(r.word, "CAPABILITY"))
			keep(g, r.rest);
		return bytes_equal_str(r.tag, "FC") ? IMAP_LOGIN_DONE : IMAP_LOGIN_MORE;
	}
	return IMAP_LOGIN_MORE;
}

enum imap_login_result imap_login_read(struct imap_login *g, struct conn *c, const char **why_r)
{
	enum imap_login_result result = IMAP_LOGIN_MORE;

	g->input.limits = (struct imap_limits){ .line = MAX_LOGIN_LINE, .response = MAX_LOGIN_LINE };
	for (struct bytes in; result == IMAP_LOGIN_MORE && (in = conn_input(c)).n > 0;) {
		const size_t available = in.n;
		const enum imap_collect_result collected = imap_collect(&g->input, &in);

		conn_consume(c, available - in.n);
		if (collected == IMAP_COLLECT_LIMIT)
			result = fail(why_r, "its response is too long");
		else if (collected == IMAP_COLLECTED)
			result = imap_login_line(g, c, buffer_bytes(&g->input.response), why_r);
	}
	return result;
}

enum imap_login_result imap_login_ready(struct imap_login *g, struct conn *c, const char **why_r)
{
	return g->state == IMAP_LOGIN_STARTTLS ? authenticate(g, c, why_r) : IMAP_LOGIN_MORE;
}

void imap_login_fini(struct imap_login *g)
{
	sasl_client_free(&g->sasl);
	imap_collector_fini(&g->input);
	buffer_fini(&g->capabilities);
}
