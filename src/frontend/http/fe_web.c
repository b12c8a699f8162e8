/* fe_web.c - accepts HTTP connections, and passes each request to the handler that is mounted at its path. */
#include "fe_web.h"

#include <stdlib.h>

#include "alloc.h"
#include "dav_path.h"
#include "fe_api.h"
#include "fe_dav.h"
#include "fe_jmap_service.h"
#include "fe_mx.h"
#include "fe_push.h"
#include "http_relay.h"
#include "role.h"
#include "separation.h"

enum web_ports {
	WEB_USERS = 1,
	WEB_ADMINS = 2,
	WEB_BOTH = WEB_USERS | WEB_ADMINS,
	WEB_ANY_CASE = 4,
	WEB_READS_BODY = 8, /* the handler calls http_read_body() */
	WEB_SECRET_PATH = 16,
};

/* The first row that matches wins. An asterisk in a path stands for any text. WEB_ANY_CASE is about the path. */
static const struct web_mount {
	enum web_ports ports;
	const char *path;
	void (*handler)(struct frontend *fe, struct http_exchange *x);
} mounts[] = {
	{ WEB_ADMINS | WEB_READS_BODY, API_PREFIX "/*" API_UPLOAD_SUFFIX, fe_api_serve_admin },
	{ WEB_USERS | WEB_READS_BODY, API_PREFIX "/*" API_UPLOAD_SUFFIX, fe_api_serve_user },
	{ WEB_ADMINS, API_PREFIX "/*", fe_api_serve_admin },
	{ WEB_USERS, API_PREFIX "/*", fe_api_serve_user },
	{ WEB_ADMINS, "/", fe_web_serve_console },
	{ WEB_ADMINS, "/console/*", fe_web_serve_console },
	{ WEB_ADMINS, "/shared/*", fe_web_serve_console },
	{ WEB_USERS, "/", fe_web_serve_root },
	{ WEB_USERS, "/account", fe_web_serve_account },
	{ WEB_USERS, "/account/*", fe_web_serve_account },
	{ WEB_USERS, "/shared/*", fe_web_serve_account },
	{ WEB_USERS, "/.well-known/jmap", fe_jmap_serve_session },
	{ WEB_USERS, "/jmap/session", fe_jmap_serve_session },
	{ WEB_USERS | WEB_READS_BODY, "/jmap/api", fe_jmap_serve_api },
	{ WEB_USERS | WEB_READS_BODY, "/jmap/upload/*", fe_jmap_serve_upload },
	{ WEB_USERS, "/jmap/download/*", fe_jmap_serve_download },
	{ WEB_USERS, "/jmap/eventsource", fe_push_serve_event_source },
	{ WEB_USERS, FE_WEBSOCKET_PATH, fe_push_serve_websocket },
	{ WEB_USERS, FE_JMAP_TICKET_PATH, fe_jmap_serve_ticket },
	{ WEB_USERS, "/.well-known/caldav*", fe_web_redirect_to_dav },
	{ WEB_USERS, "/.well-known/carddav*", fe_web_redirect_to_dav },
	{ WEB_USERS | WEB_SECRET_PATH, DAV_FEEDS "*", fe_dav_serve_feed },
	{ WEB_USERS | WEB_READS_BODY, DAV_PREFIX, fe_dav_serve },
	{ WEB_USERS | WEB_READS_BODY, DAV_PREFIX "/*", fe_dav_serve },
	{ WEB_USERS, FE_RESOURCE_METADATA "*", fe_web_serve_resource_metadata },
	{ WEB_USERS, "/.well-known/acme-challenge/*", fe_web_serve_acme_challenge },
	{ WEB_USERS, "/.well-known/mta-sts.txt", fe_web_serve_mta_sts },
	{ WEB_USERS, "/.well-known/autoconfig/mail/config-v1.1.xml", fe_web_serve_autoconfig },
	{ WEB_USERS, "/mail/config-v1.1.xml", fe_web_serve_autoconfig },
	{ WEB_USERS, "/mail.mobileconfig", fe_web_serve_apple_profile },
	{ WEB_USERS | WEB_ANY_CASE, "/autodiscover/autodiscover.xml", fe_web_serve_autodiscover },
	{ WEB_USERS | WEB_ANY_CASE, "/autodiscover/autodiscover.json*", fe_web_serve_autodiscover_json },
};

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

static bool handler_reads_body(void *arg, struct bytes path)
{
	const struct fe_web *s = arg;

	for (size_t i = 0; i < sizeof(mounts) / sizeof(mounts[0]); i++) {
		if ((mounts[i].ports & s->port) != 0 && is_mounted_at(&mounts[i], path))
			return (mounts[i].ports & WEB_READS_BODY) != 0;
	}
	return false;
}

static bool is_console_session(void *arg)
{
	return ((const struct fe_web *)arg)->port == WEB_ADMINS;
}

static void route_web_request(void *arg, struct http_exchange *x)
{
	const struct fe_web *s = arg;
	struct frontend *fe = s->base.shard->fe;
	const char *problem = "There is nothing at this path.";

	if (role_is_draining(fe->role))
		http_connection_retire(s->http);
	fe_web_add_hsts(fe, x);
	for (size_t i = 0; i < sizeof(mounts) / sizeof(mounts[0]); i++) {
		if (!is_mounted_at(&mounts[i], http_request_of(x)->path))
			continue;
		if ((mounts[i].ports & WEB_SECRET_PATH) != 0)
			http_hide_path(x);
		if ((mounts[i].ports & s->port) != 0) {
			mounts[i].handler(fe, x);
			return;
		}
		if (s->port == WEB_ADMINS)
			problem =
				"This is the administrators' port. That page is at the port for users (https_listen).";
	}
	http_respond_problem(x, 404, "%s", problem);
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
void fe_web_end_sessions(struct fe_shard *shard)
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
	s->http = http_connection_new(&fe->http, c, s);
	if (s->base.shard->is_ending)
		http_connection_stop(s->http);
	return s;
}

void fe_web_accept_relayed(struct frontend *fe, struct conn *c, bool is_console)
{
	const struct fe_web *s = accept_web_session(fe, c, is_console ? WEB_ADMINS : WEB_USERS);

	if (!s->base.shard->is_ending)
		http_relay_begin(s->http);
}

/* A login process serves nothing but the API. */
static void route_relayed_request(void *arg, struct http_exchange *x)
{
	const struct fe_web *s = arg;

	if (bytes_starts(http_request_of(x)->path, BYTES_LIT(API_PREFIX "/")))
		(s->port == WEB_ADMINS ? fe_api_serve_admin : fe_api_serve_user)(s->base.shard->fe, x);
	else
		http_respond_problem(x, 404, "There is nothing at this path.");
}

void fe_web_accept_user(struct conn *c, void *frontend)
{
	(void)accept_web_session(frontend, c, WEB_USERS);
}

void fe_web_accept_admin(struct conn *c, void *frontend)
{
	(void)accept_web_session(frontend, c, WEB_ADMINS);
}

uint64_t fe_web_connections(struct frontend *fe)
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

void fe_web_begin(struct frontend *fe)
{
	fe->http.config = fe->config;
	fe->http.login_service = fe->login_service;
	fe->http.inflight = &fe->inflight;
	fe->http.add_metadata_url = add_web_metadata_url;
	fe->http.handle = is_login_process(fe->config) ? route_relayed_request : route_web_request;
	fe->http.reads_body = handler_reads_body;
	fe->http.is_console = is_console_session;
	fe->http.closed = free_web_session;
	fe->http_port = listening_port(fe, "http_listen");
	fe->https_port = listening_port(fe, "https_listen");
	if (!is_login_process(fe->config))
		fe_mx_begin(fe);
}

bool fe_web_require_get(struct http_exchange *x, const char *detail)
{
	if (bytes_has_word(BYTES_LIT("GET HEAD"), http_request_of(x)->method))
		return true;
	http_add_field(x, "Allow", BYTES_LIT("GET, HEAD"));
	http_respond_problem(x, 405, "%s", detail);
	return false;
}
