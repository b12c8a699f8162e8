/* route_factors.c - the routes with which callers manage their own second factors at either port, and with which
 * administrators remove and require those of users. The frontend checks the factors of a login. */
#include <qrencode.h>

#include "api_names.h"
#include "api_private.h"
#include "cluster_common.h"
#include "confirmation.h"
#include "daemon_features.h"
#include "factor_enrol.h"
#include "route_values.h"
#include "user_checks.h"
#include "user_logins.h"

static struct factor_owner calling_owner(const struct api_call *call)
{
	return factor_owner_of(call->registry, call->config, bytes_of(call->caller.name));
}

static json_t *list_own_factors(struct api_call *call)
{
	const struct factor_owner o = calling_owner(call);
	const bool is_required = factors_are_required(&o);
	json_t *items;

	if (call->caller.token != NULL)
		return api_fail(call, 403, "a token cannot be used for this");
	items = factors_of(&o) == NULL ? json_array()
	                               : take_member(api_run(call, "factor list", call->caller.name, NULL), "factors");
	return json_pack("{s:o s:b}", "items", items, "required", is_required);
}

static json_t *offer_factor(struct api_call *call)
{
	const struct factor_owner o = calling_owner(call);

	return factor_enrol_offer(&o);
}

struct enrolment {
	struct api_call *call;
	const char *id;
	bool had_factors; /* when the caller's credentials were checked */
	json_t *codes;    /* a result */
};

/* Releases FACTOR, which is NULL after a failure with WHY. */
static bool add_made_factor(const struct factor_owner *o, json_t *factor, struct fault *why)
{
	const bool ok = factor != NULL && factor_add(o, factor, why);

	json_decref(factor);
	return ok;
}

static bool store_enrolment(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct enrolment *e = arg;
	struct factor_owner o = factor_owner_of(t, e->call->config, bytes_of(e->call->caller.name));
	const bool is_first = factors_of(&o) == NULL;
	char recovery_id[ACCOUNT_ID_LENGTH + 1];
	struct account a;

	if (!is_first && !e->had_factors)
		return fault_set(why, FAULT_LIMIT, "a factor has just been added elsewhere; log in with it");
	if (o.key.n == 0) {
		if (!login_account_make(t, o.config, o.user, &a, why))
			return false;
		o.key = bytes_of(a.id);
	}
	(void)json_array_clear(e->codes);
	if (factor_is(e->call->input, FACTOR_RECOVERY))
		return add_made_factor(&o, factor_enrol_recovery(e->id, e->codes), why);
	account_new_id(recovery_id);
	return add_made_factor(&o, factor_enrol(&o, e->id, e->call->input, why), why) &&
	       (!is_first || add_made_factor(&o, factor_enrol_recovery(recovery_id, e->codes), why));
}

/* The factor is in force and its recovery codes must be shown, even if a frontend has not confirmed it. */
static json_t *add_own_factor(struct api_call *call)
{
	const struct factor_owner o = calling_owner(call);
	const struct bytes ticket = api_request_of(call)->in.at[API_FIELD_TICKET];
	struct enrolment e = { .call = call, .had_factors = factors_of(&o) != NULL };
	struct fault why;

	if (!daemon_features_check(call->config, NAMING_KNOWS_ACCESS_RULES, "a second factor can be added", &why))
		return api_fail_with(call, &why);
	e.id = route_format(call, "%.*s", BYTES_FMT(api_request_of(call)->in.at[API_FIELD_NEW_FACTOR]));
	e.codes = json_array();
	confirmation_begin(CONFIRM_BRIEFLY);
	if (registry_remote_once(call->config, store_enrolment, &e, &why) && confirmation_end(&why))
		return json_pack("{s:s s:o s:s*}", "id", e.id, "recovery_codes", e.codes, "ticket",
		                 ticket.n > 0 ? route_format(call, "%.*s", BYTES_FMT(ticket)) : NULL);
	json_decref(e.codes);
	return api_fail_with(call, &why);
}

static json_t *remove_factor_of(struct api_call *call, const char *user)
{
	json_t *result = api_run(call, "factor remove", user, api_text(call, "factor"), NULL);

	return result != NULL ? result : route_refused_as(call, 404);
}

static json_t *remove_own_factor(struct api_call *call)
{
	return remove_factor_of(call, call->caller.name);
}

static json_t *remove_users_factor(struct api_call *call)
{
	return user_check_login_change(call, route_user(call)) ? remove_factor_of(call, route_user(call)) : NULL;
}

static json_t *make_qr_code(struct api_call *call)
{
	QRcode *code = QRcode_encodeString8bit(api_text(call, "text"), 0, QR_ECLEVEL_L);
	json_t *rows;
	size_t width;

	if (code == NULL)
		return api_fail(call, 422, "the text is empty, or too long for a QR code");
	rows = json_array();
	width = (size_t)code->width;
	for (size_t i = 0; i < width * width; i++)
		code->data[i] = (code->data[i] & 1) != 0 ? '1' : '0';
	for (size_t y = 0; y < width; y++)
		(void)json_array_append_new(rows, json_stringn((const char *)code->data + y * width, width));
	QRcode_free(code);
	return json_pack("{s:o}", "rows", rows);
}

/* clang-format off */
#define FACTOR_KIND_TYPE "'passkey'|'totp'|'recovery'"
#define FACTOR_TYPE "{id:string kind:" FACTOR_KIND_TYPE " name:string created:time host:string|null codes_left:integer|null}"
#define FACTOR_RULE_TYPE "'nobody'|'admins'|'everybody'"
#define FACTOR_RULE_RESULT "{required_of:" FACTOR_RULE_TYPE "}"
#define INPUT_FACTOR { "factor", .help = "The factor's id.", .flags = API_CONFIRMED }
#define INPUT_FACTOR_DOMAIN { "domain", .help = "The domain's name.", .resolve = api_domain, .as = "--domain" }
#define INPUT_FACTOR_RULE \
	{ "required_of", FACTOR_RULE_TYPE, .help = "Who must have a second factor.", \
	  .flags = API_REQUIRED | API_CONFIRMED, .as = API_OPERAND }

const struct api_route factors_routes[] = {
	{ "GET", API_FACTORS_PATH, "listOwnFactors", "List your second factors", .role = API_AUTHENTICATED,
	  .result = "{items:[" FACTOR_TYPE "] required:boolean}", .handle = list_own_factors },
	{ "GET", "/login/factor-offer", "getFactorOffer", "Get a secret for an app, and a challenge for a new passkey",
	  .role = API_AUTHENTICATED, .needs_password = true,
	  .result = "{secret:string challenge:string passkeys:[string]}", .handle = offer_factor },
	{ "POST", API_FACTORS_PATH, "addOwnFactor", "Add a second factor, or replace your recovery codes",
	  .description = "The first factor comes with recovery codes, which only this response has. A session that would "
	                 "end gets a new cookie, and a new ticket for `Roost-Confirmation`.",
	  .role = API_AUTHENTICATED, .needs_password = true,
	  .inputs = API_INPUTS(
		{ "kind", FACTOR_KIND_TYPE, .help = "The kind of the factor.", .flags = API_REQUIRED },
		{ "name", .help = "The name of the device; not for recovery codes." },
		{ "secret", .help = "For an app, the secret of the offer.", .flags = API_SECRET },
		{ "code", .help = "For an app, its current code.", .flags = API_SECRET },
		{ "passkey", "{client_data:string authenticator_data:string algorithm:integer}",
		  .help = "For a passkey, the browser's response in base64url.", .flags = API_SECRET | API_LONG_TEXT }),
	  .result = "{id:string recovery_codes:[string] ticket?:string}", .status = 201, .has_secret_result = true,
	  .handle = add_own_factor },
	{ "DELETE", API_FACTORS_PATH "/{factor}", "removeOwnFactor", "Remove one of your second factors",
	  .role = API_AUTHENTICATED, .needs_password = true, .inputs = API_INPUTS(INPUT_FACTOR),
	  .command = "factor remove", .handle = remove_own_factor },
	{ "POST", "/qr-codes", "makeQrCode", "Encode a text as a QR code", .role = API_AUTHENTICATED,
	  .description = "Each row has 1 for a dark square, and 0 for a light one.",
	  .inputs = API_INPUTS({ "text", .help = "The text.", .flags = API_REQUIRED | API_SECRET }),
	  .result = "{rows:[string]}", .is_unaudited = true, .handle = make_qr_code },

	{ "GET", "/users/{user}/factors", "listFactors", "List a user's second factors",
	  .scope = "users", .role = API_DOMAIN_ADMIN, .inputs = API_INPUTS(INPUT_USER(api_user)),
	  .result = FACTOR_TYPE, .page_key = "created id", .command = "factor list", .list = "factors" },
	{ "DELETE", "/users/{user}/factors/{factor}", "removeFactor", "Remove a user's second factor",
	  .scope = "users", .role = API_DOMAIN_ADMIN, .inputs = API_INPUTS(INPUT_USER(api_user), INPUT_FACTOR),
	  .command = "factor remove", .handle = remove_users_factor },
	{ "GET", "/factor-rule", "getFactorRule", "Show of whom the site requires a second factor",
	  .scope = "cluster", .result = FACTOR_RULE_RESULT, .command = "factor require" },
	{ "PUT", "/factor-rule", "setFactorRule", "Set of whom the site requires a second factor",
	  .inputs = API_INPUTS(INPUT_FACTOR_RULE), .result = FACTOR_RULE_RESULT, .command = "factor require" },
	{ "GET", "/domains/{domain}/factor-rule", "getDomainFactorRule", "Show of whom a domain requires a second factor",
	  .scope = "domains", .role = API_DOMAIN_ADMIN, .inputs = API_INPUTS(INPUT_FACTOR_DOMAIN),
	  .result = FACTOR_RULE_RESULT, .command = "factor require" },
	{ "PUT", "/domains/{domain}/factor-rule", "setDomainFactorRule", "Set of whom a domain requires a second factor",
	  .scope = "domains", .inputs = API_INPUTS(INPUT_FACTOR_DOMAIN, INPUT_FACTOR_RULE),
	  .result = FACTOR_RULE_RESULT, .command = "factor require" },
	{ 0 },
};
/* clang-format on */
