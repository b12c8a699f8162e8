/* fe_api_networks.c - passwords are refused by the login, before they are checked. Tokens and cookies cannot be
 * guessed, so their holders may learn the reason. */
#include "fe_api_networks.h"

#include "audit_event.h"
#include "log.h"
#include "login_origin.h"

bool fe_api_network_is_pending(const struct frontend *fe, const struct http_exchange *x)
{
	const struct http_request *r = http_request_of(x);

	return network_list_is_pending(fe->config, PRIVILEGED_NETWORKS, r->peer, !r->is_local);
}

bool fe_api_network_admits(const struct frontend *fe, struct http_exchange *x, struct bytes caller, bool is_console)
{
	const struct http_request *r = http_request_of(x);
	struct fault why;

	if (caller.n == 0 || login_origin_allows(fe->login_service, caller, r->peer, !r->is_local, is_console, &why))
		return true;
	log_event(LOG_INFO, "api.network.refused", LOG_STR("peer", r->peer), LOG_BYTES("user", caller),
	          LOG_FAULT(&why));
	audit_event(&(struct audit_event){ .operation = "refuseRequest",
	                                   .summary = "Make a request from an unlisted network",
	                                   .caller = caller,
	                                   .address = bytes_of(r->peer),
	                                   .protocol = BYTES_LIT("api"),
	                                   .error = bytes_of(why.what) });
	http_add_field(x, "WWW-Authenticate", BYTES_LIT("Bearer realm=\"Roost\""));
	http_respond_problem(x, 401, "these credentials are not valid from your address");
	return false;
}
