/* fe_web.c - accepts HTTP connections, and passes each request to the handler that is mounted at its path. */
#include "fe_web.h"

#include <stdlib.h>

#include "alloc.h"
#include "http_connection.h"
#include "http_relay.h"
#include "json.h"
#include "metric.h"
#include "net_address.h"
#include "public_site.h"
#include "role.h"
#include "separation.h"
#include "tls_public.h"

struct fe_web {
	struct fe_session base;
	struct http_connection *http;
	enum web_ports port;
};

static bool is_mounted_at(const struct web_mount *mount, struct bytes path)
{
	struct bytes pattern = bytes_of(mount->path);
	const size_t asterisk = bytes_find(pattern, '*');

	if (asterisk < pattern.n) {
		if (!bytes_ends(bytes_from(path, asterisk), bytes_from(pattern, asterisk + 1)))
			return false;
		pattern.n = asterisk;
		path = bytes_sub(path, 0, pattern.n);
	}
	return (mount->ports & WEB_ANY_CASE) != 0 ? bytes_equal_nocase(path, pattern) : bytes_equal(path, pattern);
}

/* The first mount at PATH that has all of FLAGS, or NULL. */
static const struct web_mount *find_mount(const struct frontend *fe, enum web_ports flags, struct bytes path)
{
	FE_PARTS_EACH (part, fe, mounts) {
		for (const struct web_mount *m = part->mounts; m->path != NULL; m++) {
			if ((m->ports & flags) == flags && is_mounted_at(m, path))
				return m;
		}
	}
	return NULL;
}

static bool handler_reads_body(void *arg, struct bytes path)
{
	const struct fe_web *s = arg;
	const struct web_mount *mount = find_mount(s->base.shard->fe, s->port, path);

	return mount != NULL && (mount->ports & WEB_READS_BODY) != 0;
}

/* RFC 6797. With the cluster's certificate, the field would keep users from accepting their browser's warning. */
static void add_hsts(const struct frontend *fe, struct http_exchange *x)
{
	const struct http_request *r = http_request_of(x);

	if (r->is_tls && fe->tls != NULL && tls_public_covers(fe->tls, net_address_host(r->host)))
		http_add_field(x, "Strict-Transport-Security", BYTES_LIT("max-age=31536000"));
}

static bool is_console_session(void *arg)
{
	return ((const struct fe_web *)arg)->port == WEB_ADMINS;
}

static void route_web_request(void *arg, struct http_exchange *x)
{
	const struct fe_web *s = arg;
	struct frontend *fe = s->base.shard->fe;
	const struct bytes path = http_request_of(x)->path;
	const struct web_mount *own = find_mount(fe, s->port, path);
	const struct web_mount *mount = own != NULL ? own : find_mount(fe, WEB_USERS, path);

	if (role_is_draining(fe->role))
		http_connection_retire(s->http);
	add_hsts(fe, x);
	if (mount != NULL && (mount->ports & WEB_SECRET_PATH) != 0)
		http_hide_path(x);
	if (own != NULL)
		own->handler(fe, x);
	else if (mount != NULL)
		http_respond_problem(
			x, 404, "This is the administrators' port. That page is at the port for users (https_listen).");
	else
		http_respond_problem(x, 404, "There is nothing at this path.");
}

static void add_web_metadata_url(void *arg, struct http_exchange *x, struct buffer *to)
{
	fe_web_add_metadata_url(((const struct fe_web *)arg)->base.shard->fe, x, to);
}

static void dismiss_web_session(struct fe_session *base, enum fe_notice why)
{
	http_connection_retire(LIST_OBJECT(base, struct fe_web, base)->http);
}

static const struct fe_session_class web_class = { .notice = dismiss_web_session };

/* A connection outlives this call, but the session after it may be a handler's, which ends with its request. */
static void fe_web_end_sessions(struct fe_shard *shard)
{
	for (struct list *m = shard->sessions.next; m != &shard->sessions; m = m->next) {
		struct fe_session *s = LIST_OBJECT(m, struct fe_session, in_shard);

		if (s->class == &web_class)
			http_connection_stop(LIST_OBJECT(s, struct fe_web, base)->http);
	}
}

static void free_web_session(void *arg)
{
	struct fe_web *s = arg;

	list_remove(&s->base.in_shard);
	free(s);
}

static struct fe_web *accept_web_session(struct frontend *fe, struct conn *c, enum web_ports port)
{
	struct fe_web *s = must_calloc(1, sizeof(*s));

	s->port = port;
	fe_session_begin(&s->base, &web_class, fe, c);
	s->http = http_connection_new(fe->http, c, s);
	if (s->base.shard->is_ending)
		http_connection_stop(s->http);
	return s;
}

static void fe_web_accept_relayed(struct frontend *fe, struct conn *c, bool is_console)
{
	const struct fe_web *s = accept_web_session(fe, c, is_console ? WEB_ADMINS : WEB_USERS);

	if (!s->base.shard->is_ending)
		http_relay_begin(s->http);
}

/* A login process serves nothing but the API. */
static void route_relayed_request(void *arg, struct http_exchange *x)
{
	const struct fe_web *s = arg;
	struct frontend *fe = s->base.shard->fe;
	const struct web_mount *mount = find_mount(fe, s->port | WEB_RELAYED, http_request_of(x)->path);

	if (mount != NULL)
		mount->handler(fe, x);
	else
		http_respond_problem(x, 404, "There is nothing at this path.");
}

static void fe_web_accept_user(struct conn *c, void *frontend)
{
	(void)accept_web_session(frontend, c, WEB_USERS);
}

static void fe_web_accept_admin(struct conn *c, void *frontend)
{
	(void)accept_web_session(frontend, c, WEB_ADMINS);
}

static uint64_t fe_web_connections(struct frontend *fe)
{
	return role_connections(fe->role, "http_listen") + role_connections(fe->role, "https_listen") +
	       role_connections(fe->role, "api_listen");
}

/* Returns 0 if the frontend does not listen there. */
static unsigned listening_port(const struct frontend *fe, const char *key)
{
	const struct bytes address = bytes_of(is_login_process(fe->config) ? config_string(fe->config, key)
	                                                                   : role_address(fe->role, key));
	uint64_t port;

	return bytes_to_u64(bytes_from(address, bytes_rfind(address, ':') + 1), UINT16_MAX, &port) ? (unsigned)port : 0;
}

static bool begin_http(struct frontend *fe, struct fault *why)
{
	fe->http = must_calloc(1, sizeof(*fe->http));
	fe->http->config = fe->config;
	fe->http->login_service = fe->login_service;
	fe->http->inflight = &fe->inflight;
	fe->http->add_metadata_url = add_web_metadata_url;
	fe->http->handle = is_login_process(fe->config) ? route_relayed_request : route_web_request;
	fe->http->reads_body = handler_reads_body;
	fe->http->is_console = is_console_session;
	fe->http->closed = free_web_session;
	fe->http_port = listening_port(fe, "http_listen");
	fe->https_port = listening_port(fe, "https_listen");
	return true;
}

static void close_http(struct frontend *fe)
{
	free(fe->http);
}

static void write_http_status(struct frontend *fe, struct buffer *to)
{
	json_key_u64(to, "http_connections", fe_web_connections(fe));
}

static void write_http_metrics(struct frontend *fe, struct buffer *to)
{
	metric_add(to, "roost_frontend_http_connections", fe_web_connections(fe));
	metric_add(to, "roost_frontend_http_responses_total", atomic_load(&fe->http->responses));
	metric_add(to, "roost_frontend_http_refusals_total", atomic_load(&fe->http->refusals));
}

bool fe_web_require_get(struct http_exchange *x, const char *detail)
{
	if (bytes_has_word(BYTES_LIT("GET HEAD"), http_request_of(x)->method))
		return true;
	http_add_field(x, "Allow", BYTES_LIT("GET, HEAD"));
	http_respond_problem(x, 405, "%s", detail);
	return false;
}

static const struct web_mount oauth_mounts[] = {
	{ WEB_USERS, FE_RESOURCE_METADATA "*", fe_web_serve_resource_metadata },
	{ 0 },
};

static const struct fe_part http_ports_part = {
	.processes = FE_IN_FRONTEND,
	FE_SERVICES({ .key = "http_listen", .accept = fe_web_accept_user, HTTP_SERVICE },
	            { .key = "https_listen", .is_tls = true, .accept = fe_web_accept_user, HTTP_SERVICE },
	            { .key = "api_listen", .may_be_tls = true, .accept = fe_web_accept_admin, HTTP_SERVICE }),
	FE_CHECKS(public_site_check_config),
	.mounts = oauth_mounts,
	.status_json = write_http_status,
	.metrics = write_http_metrics,
};

const struct fe_part fe_http_part = {
	.processes = FE_IN_BOTH,
	FE_NEEDS(&http_ports_part),
	.begin = begin_http,
	.close = close_http,
	.end_shard = fe_web_end_sessions,
	.accept_relayed_http = fe_web_accept_relayed,
};
