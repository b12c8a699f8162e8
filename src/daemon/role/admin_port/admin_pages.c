/* admin_pages.c - the paths of the admin port that need no login (docs/reference/status.md).
 *
 * Most pages are written immediately from the role's source. Those about the complete cluster first wait, once, for a
 * fresh overview. */
#include <stdlib.h>
#include <string.h>

#include "admin_private.h"
#include "alerts.h"
#include "alloc.h"
#include "graphs.h"
#include "http_url.h"
#include "role_private.h"
#include "status_page.h"
#include "trace.h"

#define PAGE_POLICY "default-src 'self'; img-src data:; base-uri 'none'; form-action 'none'"
#define TYPE_JSON "application/json"

struct page_request {
	struct admin *port;
	const struct admin_source *source;
	struct http_exchange *exchange; /* NULL: the client has left */
	char *path;                     /* decoded */
	struct buffer body;
};

static bool is_page(const struct page_request *p, const char *path)
{
	return strcmp(p->path, path) == 0;
}

static bool has_parameter(const struct page_request *p, const char *name)
{
	return http_query_has(http_request_of(p->exchange)->query, name);
}

static void send_page(struct page_request *p, const char *type)
{
	http_respond_buffer(p->exchange, 200, type, &p->body);
}

static void send_role(const struct page_request *p, const char *role)
{
	const bool is_up = strcmp(role, "replica") != 0 && strcmp(role, "unknown") != 0;

	http_respond_line(p->exchange, is_up ? 200 : 503, role);
}

static void send_own_role(const struct page_request *p)
{
	struct readiness r = { 0 };

	p->source->daemon.conditions(p->source->daemon.arg, &r);
	send_role(p, p->source->role(&r));
}

static void answer_pair_report(struct page_request *p, const char *server)
{
	const struct http_request *r = http_request_of(p->exchange);
	const int status = p->source->pair_report(p->source->arg, server, r->peer, r->query, &p->body);

	buffer_add_u8(&p->body, '\n');
	http_respond_buffer(p->exchange, (unsigned)status, HTTP_PLAIN_TEXT, &p->body);
}

static void send_readiness(struct page_request *p)
{
	struct readiness r = { 0 };
	bool is_ready;

	/* The conditions are read first, because a process stops being ready just after it has left. */
	p->source->daemon.conditions(p->source->daemon.arg, &r);
	is_ready = readiness_allows(&r, GATE_READY) || p->port->has_left;
	buffer_add_str(&p->body, is_ready ? "ready\n" : "not ready\n");
	if (!is_ready)
		readiness_text(&r, &p->body);
	if (has_parameter(p, "verbose"))
		(void)overview_read(p->port->overview, OVERVIEW_TEXT, &p->body);
	http_respond_buffer(p->exchange, is_ready ? 200 : 503, HTTP_PLAIN_TEXT, &p->body);
}

static void send_overview(struct page_request *p, enum overview_form form, const char *type)
{
	if (!overview_read(p->port->overview, form, &p->body)) {
		http_respond_line(p->exchange, 503, "this daemon cannot ask the others now");
		return;
	}
	if (form == OVERVIEW_PAGE)
		http_add_field(p->exchange, "Content-Security-Policy", BYTES_LIT(PAGE_POLICY));
	send_page(p, type);
}

static void begin_requested_trial(const struct page_request *p)
{
	const bool is_thorough = has_parameter(p, ADMIN_THOROUGH_TRIAL);

	if (p->source->begin_trial != NULL && (is_thorough || has_parameter(p, ADMIN_TRIAL)))
		p->source->begin_trial(p->source->arg, is_thorough);
}

static void route_page(struct page_request *p)
{
	const struct admin_source *s = p->source;
	const char *role;

	if (is_page(p, "/healthz")) {
		begin_requested_trial(p);
		http_respond_line(p->exchange, 200, "ok");
	} else if (is_page(p, "/readyz")) {
		send_readiness(p);
	} else if (is_page(p, "/role")) {
		send_own_role(p);
	} else if (strncmp(p->path, "/role/", 6) == 0 && s->role_of != NULL &&
	           (role = s->role_of(s->arg, p->path + 6)) != NULL) {
		send_role(p, role);
	} else if (strncmp(p->path, "/pair/", 6) == 0 && s->pair_report != NULL) {
		answer_pair_report(p, p->path + 6);
	} else if (is_page(p, "/metrics")) {
		s->metrics(s->arg, &p->body);
		overview_metrics(p->port->overview, &p->body);
		monitoring_finish_metrics(&p->body);
		send_page(p, "text/plain; version=0.0.4; charset=utf-8");
	} else if (is_page(p, "/status.json")) {
		if (s->probe != NULL && has_parameter(p, "probe"))
			s->probe(s->arg);
		s->status_json(s->arg, &p->body);
		buffer_add_u8(&p->body, '\n');
		send_page(p, TYPE_JSON);
	} else if ((is_page(p, GRAPHS_PATH) && graphs_json(&p->body)) ||
	           (is_page(p, ALERTS_PATH) && alerts_page_json(&p->body))) {
		send_page(p, TYPE_JSON);
	} else if (is_page(p, "/roster.json")) {
		s->daemon.roster_json(s->daemon.arg, &p->body);
		send_page(p, TYPE_JSON);
	} else if (is_page(p, "/health.json")) {
		send_overview(p, OVERVIEW_JSON, TYPE_JSON);
	} else if (is_page(p, "/")) {
		send_overview(p, OVERVIEW_PAGE, "text/html; charset=utf-8");
	} else if (is_page(p, "/status.css") || is_page(p, "/status.js")) {
		buffer_add(&p->body, embedded_find(status_files, bytes_of(p->path + 1))->content);
		send_page(p, is_page(p, "/status.css") ? "text/css" : "text/javascript");
	} else if (is_page(p, "/trace") && trace_is_on()) {
		http_respond_line(p->exchange, 403, TRACE_NEEDS_LOGIN_TEXT);
	} else {
		http_respond_line(p->exchange, 404,
		                  "not here: try /healthz /readyz /role /metrics /status.json /health.json /");
	}
}

/* A stopped port sends no response, because it is about to drop the connection. */
static void finish_page_request(void *arg)
{
	struct page_request *p = arg;

	if (p->exchange != NULL) {
		http_on_abort(p->exchange, NULL, NULL);
		(void)pthread_mutex_lock(&p->port->lock);
		if (!p->port->is_stopped)
			route_page(p);
		(void)pthread_mutex_unlock(&p->port->lock);
	}
	buffer_fini(&p->body);
	free(p->path);
	free(p);
}

static void abandon_page_request(void *arg)
{
	((struct page_request *)arg)->exchange = NULL;
}

static bool needs_overview(const struct page_request *p)
{
	return is_page(p, "/") || is_page(p, "/health.json") || (is_page(p, "/readyz") && has_parameter(p, "verbose"));
}

void admin_serve_page(struct admin *a, struct http_exchange *x)
{
	struct page_request *p = must_alloc(sizeof(*p));
	struct buffer path = { 0 };

	if (!http_percent_decode(http_request_of(x)->path, false, &path))
		buffer_clear(&path);
	buffer_add_u8(&path, '\0');
	*p = (struct page_request){ .port = a, .source = &a->role->source, .exchange = x, .path = (char *)path.p };
	if (needs_overview(p) && overview_await(a->overview, finish_page_request, p)) {
		http_on_abort(x, abandon_page_request, p);
		conn_set_timeout(http_conn(x), 0);
	} else {
		finish_page_request(p);
	}
}
