/* fe_reset_link.c - checks a link in this frontend's copy of the registry. The update that uses it checks it again. */
#include "fe_reset_link.h"

#include "audit_event.h"
#include "fe_api.h"
#include "registry.h"
#include "reset_link.h"

#define MAX_RESET_BODY 8192

bool fe_reset_link_serves(const struct http_request *r)
{
	return bytes_equal_str(r->method, "POST") && (bytes_equal_str(r->path, API_PREFIX RESET_LINK_USE_PATH) ||
	                                              bytes_equal_str(r->path, API_PREFIX RESET_LINK_CHECK_PATH));
}

static void refuse_reset_link(struct http_exchange *x, const struct fault *why)
{
	audit_event(&(struct audit_event){ .operation = "resetPassword",
	                                   .summary = "Set a new password with a reset link",
	                                   .address = bytes_of(http_request_of(x)->peer),
	                                   .error = bytes_of(why->what),
	                                   .is_failed_login = true });
	http_respond_problem(x, why->kind == FAULT_CLIENT ? 403 : 503, "%s", why->what);
}

void fe_reset_link_serve(struct frontend *fe, struct http_exchange *x, bool is_console)
{
	const struct bytes body = http_request_of(x)->body;
	json_t *given = body.n <= MAX_RESET_BODY
	                        ? json_loadb((const char *)body.p, body.n, JSON_REJECT_DUPLICATES, NULL)
	                        : NULL;
	const struct bytes secret = json_get_bytes(given, "secret");
	struct registry_txn *t = registry_read();
	struct account a;
	struct fault why;

	if (is_console)
		http_respond_problem(x, 404, "a reset link works only at the port for users");
	else if (secret.p == NULL)
		http_respond_problem(x, 400, "the body must be a JSON object with the string secret");
	else if (reset_link_verify(t, fe->config, secret, &a, &why))
		fe_api_continue_as(fe, x, false, a.name, BYTES_NONE);
	else
		refuse_reset_link(x, &why);
	registry_end(&t);
	json_decref(given);
}
