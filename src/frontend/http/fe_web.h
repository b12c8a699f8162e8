/* fe_web.h - a frontend's HTTP ports: http_listen and https_listen for users, and api_listen for administrators. */
#ifndef ROOST_FRONTEND_WEB_FE_WEB_H
#define ROOST_FRONTEND_WEB_FE_WEB_H

#include "fe_part.h"
#include "http_server.h"
#include "public_site.h"

enum web_ports {
	WEB_USERS = 1,
	WEB_ADMINS = 2,
	WEB_BOTH = WEB_USERS | WEB_ADMINS,
	WEB_ANY_CASE = 4,
	WEB_READS_BODY = 8, /* the handler calls http_read_body() */
	WEB_SECRET_PATH = 16,
	WEB_RELAYED = 32, /* a login process serves it too */
};

/* The first row that matches wins, and a row without a path ends a table. An asterisk in a path stands for any text.
 * WEB_ANY_CASE is about the path. */
struct web_mount {
	enum web_ports ports;
	const char *path;
	void (*handler)(struct frontend *fe, struct http_exchange *x);
};

/* A part that has mounts needs this one. */
extern const struct fe_part fe_http_part;

/* fe_web_origin.c */
/* public_site_of(), without calendars if this build has none. */
struct public_site fe_web_public_site(const struct frontend *fe);
/* Append the scheme, host and port by which the client of X reaches the site, as in "https://mail.example.org". */
void fe_web_add_origin(const struct frontend *fe, struct http_exchange *x, struct buffer *to);
/* Whether the request has no Origin, or is from a page at the address that it was sent to. At the port for users, the
 * site's public origin counts too. */
bool fe_web_is_from_own_origin(const struct frontend *fe, struct http_exchange *x, bool is_for_users);
/* Whether the client claims to use HTTPS. Anybody can, so this may only shape the response to that client. */
bool fe_web_claims_https(struct http_exchange *x);

/* fe_web_redirect.c */
void fe_web_redirect(struct http_exchange *x, struct bytes location);
/* Whether X has come from another host without TLS. */
bool fe_web_is_exposed(struct http_exchange *x);
/* Whether it has, although users are offered HTTPS. */
bool fe_web_must_use_https(const struct frontend *fe, struct http_exchange *x);
/* Redirect to the same path at HOST. PORT is 0 if HOST is complete. */
void fe_web_redirect_to_https(struct http_exchange *x, struct bytes host, unsigned port);
/* Redirect to the same path at the users' port for HTTPS. */
void fe_web_redirect_to_https_port(const struct frontend *fe, struct http_exchange *x);

/* fe_web_oauth.c. The path of a resource follows this one. */
#define FE_RESOURCE_METADATA "/.well-known/oauth-protected-resource"
void fe_web_serve_resource_metadata(struct frontend *fe, struct http_exchange *x);
/* Append the URL of the metadata for the path of X, if it has any. */
void fe_web_add_metadata_url(const struct frontend *fe, struct http_exchange *x, struct buffer *to);

/* Returns whether the method is GET or HEAD. Otherwise it responds with status 405 and DETAIL. */
bool fe_web_require_get(struct http_exchange *x, const char *detail);

#endif
