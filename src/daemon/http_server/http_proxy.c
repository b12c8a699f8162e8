/* http_proxy.c - requests that a reverse proxy forwards.
 *
 * A proxy sends the requests of many clients on one connection, so each exchange has its own client. The throttle, the
 * limits and the list of sessions know only connections. The connection therefore takes the address of a request's
 * client before the request is handled, and again before its password is checked. */
#include <string.h>

#include "alloc.h"
#include "conn_limits.h"
#include "http_private.h"
#include "login_limits.h"
#include "trusted_proxies.h"

struct conn_client http_real_peer(const struct http_connection *h)
{
	return h->proxy != NULL ? *h->proxy : conn_client_of(h->conn);
}

/* Only the last entry is certain to be the proxy's own. */
static bool reports_https(struct bytes schemes)
{
	const size_t comma = bytes_rfind(schemes, ',');

	return bytes_equal_nocase_str(bytes_trim(bytes_from(schemes, comma < schemes.n ? comma + 1 : 0)), "https");
}

void http_find_client(struct http_exchange *x)
{
	struct http_connection *h = x->connection;
	struct bytes addresses, schemes;

	if (h->service->is_admin_port || !trusted_proxies_have(h->service->config, &x->client))
		return;
	addresses = http_field(x, "X-Forwarded-For");
	schemes = http_field(x, "X-Forwarded-Proto");
	if (addresses.n == 0 && schemes.n == 0)
		return;
	if (h->proxy == NULL) {
		h->proxy = must_alloc(sizeof(*h->proxy));
		*h->proxy = x->client;
	}
	trusted_proxies_follow(h->service->config, addresses, &x->client);
	x->is_forwarded = true;
	x->client.is_loopback = false;
	if (schemes.n > 0)
		x->client.is_tls = reports_https(schemes);
}

bool http_serve_client(struct http_exchange *x)
{
	struct http_connection *h = x->connection;
	struct conn_client previous;

	if (h->proxy == NULL)
		return true;
	previous = conn_client_of(h->conn);
	conn_set_client(h->conn, &x->client);
	if (strcmp(previous.peer, x->client.peer) == 0 && previous.is_proxied == x->client.is_proxied)
		return true;
	if (x->is_forwarded && !login_limits_admit(h->service->login_service, h->conn, NULL, NULL)) {
		conn_limit_refused(CONN_LIMIT_ADDRESS);
		conn_set_client(h->conn, &previous);
		return false;
	}
	http_logins_reset(h);
	return true;
}
