/* fe_jmap_ticket.c - logins to streams without the field Authorization.
 *
 * A ticket cannot be guessed, so it bypasses the throttle. Its permit is judged as that of an open session is. The
 * ticket may come from a frontend with a newer copy of the registry, so the copy is refreshed before a refusal. */
#include "fe_jmap_ticket.h"

#include <stdlib.h>

#include "alloc.h"
#include "clock.h"
#include "http_url.h"
#include "login_limits.h"
#include "login_origin.h"
#include "registry.h"
#include "sources.h"

struct ticket_login {
	struct frontend *fe;
	struct http_exchange *x;
	fe_call_handler *handler;
	struct permit *permit;
	struct fe_pause pause;
	struct source_asker asker;
	bool has_refreshed;
};

/* ---- issuing ---- */

uint64_t fe_jmap_add_ticket(const struct frontend *fe, enum stream_ticket_kind kind, const struct permit *p,
                            struct buffer *to)
{
	struct permit_context c = { registry_read(), fe->config, fe->users };
	const uint64_t end_s = stream_ticket_write(&c, kind, p, to);

	registry_end(&c.registry);
	return end_s;
}

static void send_requested_ticket(struct http_exchange *x, const struct fe_caller *user)
{
	const int64_t now = clock_wall_s();
	struct buffer ticket = { 0 }, body = { 0 };
	const uint64_t end_s = fe_jmap_add_ticket(user->shard->fe, STREAM_TICKET_REQUESTED, user->permit, &ticket);
	json_t *object = json_pack("{s:o,s:o,s:o}", "value", jmap_adopt_string(&ticket), "generatedOn",
	                           jmap_date(now, 0), "validUntil", jmap_date((int64_t)end_s, 0));

	jmap_json_write(&body, object);
	http_respond(x, 200, "application/json", buffer_bytes(&body));
	json_decref(object);
	buffer_fini(&body);
}

void fe_jmap_serve_ticket(struct frontend *fe, struct http_exchange *x)
{
	fe_jmap_authenticate(fe, x, "POST", send_requested_ticket);
}

/* ---- logging in ---- */

static void free_ticket_login(void *arg)
{
	struct ticket_login *l = arg;

	sources_end(&l->asker);
	fe_pause_cancel(&l->pause);
	free(l->permit);
	free(l);
}

/* A Basic challenge would make the browser ask for a password. */
static void refuse_stream_ticket(struct http_exchange *x)
{
	http_add_mail_challenges(x, true);
	http_respond_problem(x, 401, "The ticket has expired or is not valid. Request a new ticket or a new Session.");
}

static void admit_ticket_holder(const struct ticket_login *l)
{
	const struct http_request *r = http_request_of(l->x);
	struct login_service *service = l->fe->login_service;
	struct conn *conn = http_conn(l->x);
	const struct permit *p = l->permit;
	struct fault why;

	if (!login_origin_allows(service, bytes_of(p->login), r->peer, r->is_forwarded || conn_is_proxied(conn), false,
	                         &why))
		refuse_stream_ticket(l->x);
	else if (!login_limits_count_user(service, conn, "jmap", p->holder.name))
		http_respond_problem(l->x, 429,
		                     "This user has too many connections (limit: max_connections_per_user).");
	else
		fe_call_resume_login(l->fe, l->x, p, l->handler);
}

static void recheck_ticket_holder(void *arg)
{
	struct ticket_login *l = arg;
	const enum source_standing standing = sources_are_used()
	                                              ? sources_recheck(&l->asker, bytes_of(l->permit->holder.name),
	                                                                false)
	                                              : STANDING_GOOD;

	if (standing == STANDING_WAITS)
		return;
	if (standing == STANDING_LOST)
		refuse_stream_ticket(l->x);
	else
		admit_ticket_holder(l);
	free_ticket_login(l);
}

static void judge_ticket_login(void *arg)
{
	struct ticket_login *l = arg;
	struct permit_context c = { registry_read(), l->fe->config, l->fe->users };
	const struct permit_verdict verdict = permit_judge(&c, l->permit);

	registry_end(&c.registry);
	if (verdict.state == PERMIT_VALID) {
		recheck_ticket_holder(l);
	} else if (!l->has_refreshed) {
		l->has_refreshed = true;
		fe_pause_to_refresh(&l->pause);
	} else if (permit_is_refused(verdict)) {
		refuse_stream_ticket(l->x);
		free_ticket_login(l);
	} else if (!fe_pause_to_retry(&l->pause, FE_CALL_COPY_PATIENCE_MS)) {
		http_respond_problem(l->x, 503, "The ticket cannot be checked now. Try again later.");
		free_ticket_login(l);
	}
}

static struct permit *read_request_ticket(const struct config *config, struct http_exchange *x, bool is_for_events)
{
	const struct bytes in_url = http_query_value(http_request_of(x)->query, "ticket");
	struct bytes in_id = http_field(x, "Last-Event-ID");
	struct permit *p = stream_ticket_read(config, STREAM_TICKET_REQUESTED, in_url);

	if (p != NULL || !is_for_events)
		return p;
	p = stream_ticket_read(config, STREAM_TICKET_IN_SESSION, in_url);
	(void)bytes_cut(&in_id, FE_JMAP_TICKET_SEPARATOR);
	return p != NULL ? p : stream_ticket_read(config, STREAM_TICKET_IN_EVENT, in_id);
}

static void log_in_by_ticket(struct frontend *fe, struct http_exchange *x, bool is_for_events, fe_call_handler *handler)
{
	struct permit *p = read_request_ticket(fe->config, x, is_for_events);
	struct ticket_login *l;

	if (p == NULL) {
		refuse_stream_ticket(x);
		return;
	}
	l = must_alloc(sizeof(*l));
	*l = (struct ticket_login){ .fe = fe,
		                    .x = x,
		                    .handler = handler,
		                    .permit = p,
		                    .pause = { .fe = fe, .fn = judge_ticket_login, .arg = l },
		                    .asker = { .wake = recheck_ticket_holder, .arg = l } };
	http_on_abort(x, free_ticket_login, l);
	judge_ticket_login(l);
}

/* Without TLS the request is left to fe_call_log_in(), which refuses it. */
static bool has_usable_ticket(const struct http_exchange *x)
{
	return http_query_has(http_request_of(x)->query, "ticket") && http_accepts_secrets(x);
}

bool fe_jmap_events_use_ticket(struct http_exchange *x)
{
	return has_usable_ticket(x) && http_field(x, "Authorization").n == 0;
}

void fe_jmap_authenticate_events(struct frontend *fe, struct http_exchange *x, fe_call_handler *handler)
{
	if (!fe_jmap_events_use_ticket(x))
		fe_jmap_authenticate(fe, x, "GET", handler);
	else if (fe_jmap_check_request(fe, x, "GET", true))
		log_in_by_ticket(fe, x, true, handler);
}

void fe_jmap_authenticate_socket(struct frontend *fe, struct http_exchange *x, fe_call_handler *handler)
{
	const bool has_ticket = has_usable_ticket(x);

	if (!fe_jmap_check_request(fe, x, "GET", has_ticket || http_use_url_credentials(x)))
		return;
	if (has_ticket)
		log_in_by_ticket(fe, x, false, handler);
	else
		fe_call_log_in(fe, x, HTTP_JMAP, handler);
}
