/* fe_web_pages.c - serves the console and the account page from the files that are embedded in the executable. */
#include "dav_path.h"
#include "embedded.h"
#include "fe_dav.h"
#include "fe_web.h"
#include "public_site.h"

#define PAGE_POLICY \
	"default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " \
	"frame-ancestors 'none'; base-uri 'none'; form-action 'self'; require-trusted-types-for 'script'"

extern const struct embedded_file web_files[];

static const char *media_type_of(struct bytes name)
{
	return bytes_ends(name, BYTES_LIT(".html"))  ? "text/html; charset=utf-8"
	       : bytes_ends(name, BYTES_LIT(".css")) ? "text/css; charset=utf-8"
	       : bytes_ends(name, BYTES_LIT(".js"))  ? "text/javascript; charset=utf-8"
	       : bytes_ends(name, BYTES_LIT(".svg")) ? "image/svg+xml"
	                                             : "application/octet-stream";
}

/* A proxy that compresses a response makes its tag weak. */
static bool has_current_copy(struct http_exchange *x, const struct embedded_file *file)
{
	const struct bytes tags = http_field(x, "If-None-Match");

	return bytes_equal_str(tags, "*") || bytes_search(tags, bytes_of(file->etag)) < tags.n;
}

static void serve_web_file(struct http_exchange *x, struct bytes name)
{
	const struct embedded_file *file = embedded_find(web_files, name);

	if (file == NULL) {
		http_respond_problem(x, 404, "There is nothing at this path.");
		return;
	}
	if (!fe_web_require_get(x, "A page can only be read."))
		return;
	http_add_field(x, "ETag", bytes_of(file->etag));
	http_add_field(x, "Cache-Control", BYTES_LIT("no-cache"));
	http_add_field(x, "Content-Security-Policy", BYTES_LIT(PAGE_POLICY));
	http_add_field(x, "Referrer-Policy", BYTES_LIT("no-referrer"));
	http_respond(x, has_current_copy(x, file) ? 304 : 200, media_type_of(name), file->content);
}

/* Redirections are temporary, because browsers remember permanent ones beyond a change of the configuration. */
static void redirect_page(struct http_exchange *x, struct bytes location)
{
	http_add_field(x, "Location", location);
	http_respond(x, 307, NULL, BYTES_NONE);
}

/* Believing the claim prevents a loop behind a proxy that ends TLS and is not listed. */
static bool is_exposed(struct http_exchange *x)
{
	const struct http_request *r = http_request_of(x);

	return !fe_web_claims_https(x) && !r->is_local && r->host.n > 0;
}

/* The port for HTTPS of the proxy that has forwarded X, or 0. */
static unsigned proxy_https_port(const struct frontend *fe, struct http_exchange *x)
{
	return http_request_of(x)->is_forwarded && http_field(x, "X-Forwarded-Proto").n > 0
	               ? public_site_of(fe->config).ports[PUBLIC_HTTPS]
	               : 0;
}

static bool must_use_https(const struct frontend *fe, struct http_exchange *x)
{
	return is_exposed(x) && (fe->https_port != 0 || proxy_https_port(fe, x) != 0);
}

/* PORT is 0 if HOST is complete. */
static void redirect_to_https(struct http_exchange *x, struct bytes host, unsigned port)
{
	const struct http_request *r = http_request_of(x);
	struct buffer url = { 0 };

	buffer_addf(&url, "https://%.*s", BYTES_FMT(host));
	if (port != 0 && port != 443)
		buffer_addf(&url, ":%u", port);
	buffer_add(&url, r->path);
	if (r->query.n > 0)
		buffer_addf(&url, "?%.*s", BYTES_FMT(r->query));
	redirect_page(x, buffer_bytes(&url));
	buffer_fini(&url);
}

/* A client that names another port than ours came through a balancer, whose port for HTTPS is presumably 443. */
static void redirect_to_https_port(const struct frontend *fe, struct http_exchange *x)
{
	struct bytes host = http_request_of(x)->host;
	const size_t colon = bytes_rfind(host, ':');
	uint64_t port;

	if (bytes_to_u64(bytes_from(host, colon + 1), UINT16_MAX, &port))
		host = bytes_sub(host, 0, colon);
	else
		port = 80;
	if (http_request_of(x)->is_forwarded)
		redirect_to_https(x, host, proxy_https_port(fe, x));
	else
		redirect_to_https(x, host, port == fe->http_port ? fe->https_port : 0);
}

void fe_web_serve_console(struct frontend *fe, struct http_exchange *x)
{
	const struct http_request *r = http_request_of(x);

	if (fe->tls != NULL && is_exposed(x))
		redirect_to_https(x, r->host, 0);
	else if (bytes_equal_str(r->path, "/"))
		serve_web_file(x, BYTES_LIT("console/index.html"));
	else
		serve_web_file(x, bytes_from(r->path, 1));
}

void fe_web_serve_account(struct frontend *fe, struct http_exchange *x)
{
	const struct bytes path = http_request_of(x)->path;

	if (must_use_https(fe, x))
		redirect_to_https_port(fe, x);
	else if (bytes_equal_str(path, "/") || bytes_equal_str(path, "/account"))
		redirect_page(x, BYTES_LIT("/account/"));
	else if (bytes_equal_str(path, "/account/"))
		serve_web_file(x, BYTES_LIT("account/index.html"));
	else
		serve_web_file(x, bytes_from(path, 1));
}

void fe_web_serve_root(struct frontend *fe, struct http_exchange *x)
{
	if (config_switch(fe->config, "dav") &&
	    bytes_has_word(BYTES_LIT("OPTIONS PROPFIND REPORT"), http_request_of(x)->method) && !must_use_https(fe, x))
		fe_dav_serve(fe, x);
	else
		fe_web_serve_account(fe, x);
}

/* RFC 6764 section 5. With 307 a client keeps its method and body, and without a host it keeps its credentials. */
void fe_web_redirect_to_dav(struct frontend *fe, struct http_exchange *x)
{
	if (!fe_dav_check_offered(fe, x, bytes_starts(http_request_of(x)->path, BYTES_LIT("/.well-known/caldav"))))
		return;
	if (must_use_https(fe, x))
		redirect_to_https_port(fe, x);
	else
		redirect_page(x, BYTES_LIT(DAV_PREFIX "/"));
}
