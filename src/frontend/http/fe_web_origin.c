/* fe_web_origin.c - the origin at which a client sees this frontend, which a reverse proxy hides by changing Host. */
#include "fe_web.h"
#include "library.h"
#include "public_site.h"

struct public_site fe_web_public_site(const struct frontend *fe)
{
	struct public_site site = public_site_of(fe->config);

	site.has_caldav = site.has_caldav && ical_is_built();
	return site;
}

static bool is_public_origin(const struct frontend *fe, struct bytes origin)
{
	const struct public_site site = public_site_of(fe->config);
	struct buffer own = { 0 };
	bool is_same;

	if (site.name.n == 0)
		return false;
	public_site_add_origin(&site, &own);
	is_same = bytes_equal_nocase(origin, buffer_bytes(&own));
	buffer_fini(&own);
	return is_same;
}

/* Pages cannot set Sec-Fetch-Site, but browsers omit it without HTTPS, and some for a WebSocket. In the comparison with
 * Host the scheme is ignored, because a balancer may have ended TLS. */
bool fe_web_is_from_own_origin(const struct frontend *fe, struct http_exchange *x, bool is_for_users)
{
	const struct bytes origin = http_field(x, "Origin");
	const struct bytes host = bytes_from(origin, bytes_search(origin, BYTES_LIT("://")) + 3);

	return origin.n == 0 || bytes_equal_str(http_field(x, "Sec-Fetch-Site"), "same-origin") ||
	       (host.n > 0 && bytes_equal_nocase(host, http_request_of(x)->host)) ||
	       (is_for_users && is_public_origin(fe, origin));
}

bool fe_web_claims_https(struct http_exchange *x)
{
	const struct http_request *r = http_request_of(x);

	return r->is_tls || (!r->is_forwarded && bytes_equal_nocase_str(http_field(x, "X-Forwarded-Proto"), "https"));
}

void fe_web_add_origin(const struct frontend *fe, struct http_exchange *x, struct buffer *to)
{
	const struct public_site site = public_site_of(fe->config);
	const struct http_request *r = http_request_of(x);

	if (site.name.n > 0)
		public_site_add_origin(&site, to);
	else
		buffer_addf(to, "%s://%.*s", fe_web_claims_https(x) ? "https" : "http", BYTES_FMT(r->host));
}
