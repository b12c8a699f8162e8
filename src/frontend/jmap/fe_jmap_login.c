/* fe_jmap_login.c - who may use JMAP: the checks of a request's origin and method, which precede its login. */
#include "account.h"
#include "fe_jmap.h"
#include "fe_web.h"
#include "http_message.h"
#include "registry.h"

bool fe_jmap_has_account(const struct frontend *fe, struct bytes user)
{
	struct registry_txn *t = registry_read();
	struct account a;
	const bool has = account_by_name(t, fe->config, user, &a) && a.state != ACCOUNT_EMPTY;

	registry_end(&t);
	return has;
}

/* Returns false for a page that may not use JMAP. Such requests are refused, because a browser adds the credentials
 * that it remembers even to those that need no preflight. */
static bool admit_origin(const struct frontend *fe, struct http_exchange *x, bool is_login_in_url)
{
	const struct config *config = fe->config;
	const struct bytes origin = http_field(x, "Origin");

	if (config_is_set(config, "jmap_cors_origins"))
		http_add_field(x, "Vary", BYTES_LIT("Origin"));
	if (fe_web_is_from_own_origin(fe, x, true))
		return true;
	if (config_has_word(config, "jmap_cors_origins", origin)) {
		http_add_field(x, "Access-Control-Allow-Origin", origin);
		http_add_field(x, "Access-Control-Allow-Credentials", BYTES_LIT("true"));
	} else if (config_has_word(config, "jmap_cors_origins", BYTES_LIT("*")) &&
	           (is_login_in_url || http_field(x, "Upgrade").n == 0)) {
		http_add_field(x, "Access-Control-Allow-Origin", BYTES_LIT("*"));
	} else {
		return false;
	}
	http_add_field(
		x, "Access-Control-Expose-Headers",
		BYTES_LIT("Accept-Ranges, Content-Disposition, Content-Range, ETag, Retry-After, WWW-Authenticate"));
	return true;
}

static void answer_preflight(struct http_exchange *x, const char *methods)
{
	http_add_field(x, "Allow", bytes_of(methods));
	http_add_field(x, "Access-Control-Allow-Methods", bytes_of(methods));
	http_add_field(x, "Access-Control-Allow-Headers",
	               BYTES_LIT("Accept, Authorization, Cache-Control, Content-Type, If-None-Match, If-Range, "
	                         "Last-Event-ID, Range, X-Requested-With"));
	http_add_field(x, "Access-Control-Max-Age", BYTES_LIT("3600"));
	http_respond(x, 204, NULL, BYTES_NONE);
}

bool fe_jmap_check_request(struct frontend *fe, struct http_exchange *x, const char *methods, bool is_login_in_url)
{
	const struct bytes method = http_request_of(x)->method;

	if (!config_switch(fe->config, "jmap")) {
		http_respond_problem(x, 404, "JMAP is turned off (jmap: no).");
	} else if (!admit_origin(fe, x, is_login_in_url)) {
		http_respond_problem(x, 403, "Pages of this origin may not use JMAP (jmap_cors_origins).");
	} else if (bytes_equal_str(method, "OPTIONS")) {
		answer_preflight(x, methods);
	} else if (!http_list_has(bytes_of(methods), method)) {
		http_add_field(x, "Allow", bytes_of(methods));
		http_respond_problem(x, 405, "Use %s here.", methods);
	} else {
		return true;
	}
	return false;
}

void fe_jmap_authenticate(struct frontend *fe, struct http_exchange *x, const char *methods, fe_call_handler *handler)
{
	if (fe_jmap_check_request(fe, x, methods, false))
		fe_call_log_in(fe, x, HTTP_JMAP, handler);
}
