/* fe_web_redirect.c - redirects clients, mostly from HTTP to HTTPS. */
#include "fe_web.h"

/* Redirections are temporary, because browsers remember permanent ones beyond a change of the configuration. */
void fe_web_redirect(struct http_exchange *x, struct bytes location)
{
	http_add_field(x, "Location", location);
	http_respond(x, 307, NULL, BYTES_NONE);
}

/* Believing the claim prevents a loop behind a proxy that ends TLS and is not listed. */
bool fe_web_is_exposed(struct http_exchange *x)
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

bool fe_web_must_use_https(const struct frontend *fe, struct http_exchange *x)
{
	return fe_web_is_exposed(x) && (fe->https_port != 0 || proxy_https_port(fe, x) != 0);
}

void fe_web_redirect_to_https(struct http_exchange *x, struct bytes host, unsigned port)
{
	const struct http_request *r = http_request_of(x);
	struct buffer url = { 0 };

	buffer_addf(&url, "https://%.*s", BYTES_FMT(host));
	if (port != 0 && port != 443)
		buffer_addf(&url, ":%u", port);
	buffer_add(&url, r->path);
	if (r->query.n > 0)
		buffer_addf(&url, "?%.*s", BYTES_FMT(r->query));
	fe_web_redirect(x, buffer_bytes(&url));
	buffer_fini(&url);
}

/* A client that names another port than ours came through a balancer, whose port for HTTPS is presumably 443. */
void fe_web_redirect_to_https_port(const struct frontend *fe, struct http_exchange *x)
{
	struct bytes host = http_request_of(x)->host;
	const size_t colon = bytes_rfind(host, ':');
	uint64_t port;

	if (bytes_to_u64(bytes_from(host, colon + 1), UINT16_MAX, &port))
		host = bytes_sub(host, 0, colon);
	else
		port = 80;
	if (http_request_of(x)->is_forwarded)
		fe_web_redirect_to_https(x, host, proxy_https_port(fe, x));
	else
		fe_web_redirect_to_https(x, host, port == fe->http_port ? fe->https_port : 0);
}
