/* fe_jmap_login.c - from a request to its user: the origin, the credentials, the INBOX and the account's id. */
#include <stdio.h>
#include <stdlib.h>

#include "account.h"
#include "alloc.h"
#include "fe_jmap_link.h"
#include "fe_jmap_private.h"
#include "fe_web.h"
#include "http_message.h"
#include "missing.h"
#include "policy.h"
#include "registry.h"

struct jmap_login {
	struct http_exchange *x;
	fe_jmap_handler *handler;
	struct fe_jmap_user user;
	struct fe_jmap_pause pause;
	struct jmap_link *link; /* for XAUTOCREATE */
	bool has_refreshed, has_autocreated;
};

static void free_jmap_login(void *arg)
{
	struct jmap_login *l = arg;

	jmap_link_drop(&l->link);
	fe_jmap_pause_fini(&l->pause);
	free(l);
}

static void refuse_jmap_login(struct jmap_login *l, unsigned status, const char *detail)
{
	http_respond_problem(l->x, status, "%s", detail);
	free_jmap_login(l);
}

/* ---- autocreate ---- */

static void write_autocreate(void *arg, struct conn *c)
{
	conn_write(c, BYTES_LIT(JMAP_LINK_TAG " XAUTOCREATE\r\n"));
}

/* The list shows whether it has worked. */
static void on_autocreate_answered(void *arg, const struct imap_response *r)
{
	struct jmap_login *l = arg;

	l->link = NULL;
	l->has_autocreated = true;
	fe_jmap_pause_for_directory(&l->pause);
}

static void retry_jmap_login(struct jmap_login *l, const char *detail)
{
	if (!fe_jmap_pause_to_retry(&l->pause, FE_JMAP_COPY_PATIENCE_MS))
		refuse_jmap_login(l, 503, detail);
}

static void on_autocreate_lost(void *arg, const char *why, enum master_end end, uint64_t epoch)
{
	struct jmap_login *l = arg;

	l->link = NULL;
	retry_jmap_login(l, "No server can create the INBOX now.");
}

static void autocreate_or_refuse(struct jmap_login *l, struct bytes inbox)
{
	static const struct jmap_link_events events = { .write = write_autocreate,
		                                        .answered = on_autocreate_answered,
		                                        .lost = on_autocreate_lost };
	const struct frontend *fe = l->user.shard->fe;
	const struct bytes user = bytes_of(l->user.name);
	char server[LOCATIONS_SERVER_MAX];

	if (l->has_autocreated || !config_switch(fe->config, "autocreate") || auth_is_any_admin(fe->config, user) ||
	    auth_is_proxy(fe->config, user))
		refuse_jmap_login(l, 403, "This user has no INBOX.");
	else if (!locations_any_server(fe->locations, inbox, server) ||
	         (l->link = jmap_link_start(l->user.shard, server, l->user.name, &events, l)) == NULL)
		retry_jmap_login(l, "No server can create the INBOX now.");
}

/* ---- the user's own account ---- */

bool fe_jmap_has_account(const struct frontend *fe, struct bytes user)
{
	struct registry_txn *t = registry_read();
	struct account a;
	const bool has = account_by_name(t, fe->config, user, &a) && a.state != ACCOUNT_EMPTY;

	registry_end(&t);
	return has;
}

/* Returns ACCOUNT_EMPTY if there is no record. */
static enum account_state read_own_account(struct fe_jmap_user *user)
{
	struct registry_txn *t = registry_read();
	struct account a = { .id = "", .state = ACCOUNT_EMPTY };

	if (account_by_name(t, user->shard->fe->config, bytes_of(user->name), &a))
		(void)snprintf(user->id, sizeof(user->id), "%s", a.id);
	else
		a.state = ACCOUNT_EMPTY;
	registry_end(&t);
	return a.state;
}

static void call_jmap_handler(struct jmap_login *l)
{
	http_on_abort(l->x, NULL, NULL);
	l->handler(l->x, &l->user);
	free_jmap_login(l);
}

static void find_own_account(void *arg)
{
	struct jmap_login *l = arg;
	const struct frontend *fe = l->user.shard->fe;
	const uint64_t mark = on_demand_mark();
	const struct names names = frontend_names(fe, bytes_of(l->user.name), false);
	const enum account_state state = read_own_account(&l->user);
	struct buffer inbox = { 0 };
	struct arena arena = { 0 };
	struct place place;
	enum locations_result found;

	names_inbox(&names, names.user, &inbox);
	found = locations_find(fe->locations, buffer_bytes(&inbox), &arena, &place);
	if (found == LOCATIONS_FOUND && !place.is_active && state == ACCOUNT_NEW)
		found = LOCATIONS_NONE; /* only its name is reserved */
	if (on_demand_mark() != mark || found == LOCATIONS_UNKNOWN || found == LOCATIONS_FAILED) {
		retry_jmap_login(l, "This frontend's list of mailboxes is incomplete.");
	} else if (found == LOCATIONS_FOUND && l->user.id[0] != '\0') {
		call_jmap_handler(l);
	} else if (!l->has_refreshed) {
		l->has_refreshed = true;
		fe_jmap_pause_for_directory(&l->pause);
	} else if (found == LOCATIONS_FOUND) {
		retry_jmap_login(l, "The user has no account id yet. Ids are assigned when all daemons are upgraded.");
	} else if (!fe_jmap_pause_may_refuse(&l->pause)) {
		refuse_jmap_login(l, 503, "The user's INBOX is not known now: " FE_JMAP_LIST_UNCERTAIN ".");
	} else if (account_awaits_inbox(fe->config, names.user)) {
		retry_jmap_login(l, "The user's INBOX is still being created.");
	} else {
		autocreate_or_refuse(l, buffer_bytes(&inbox));
	}
	arena_fini(&arena);
	buffer_fini(&inbox);
}

static void on_jmap_user_known(struct http_exchange *x, const struct identity *who, void *arg)
{
	struct jmap_login *l = arg;

	(void)snprintf(l->user.name, sizeof(l->user.name), "%s", who->user);
	(void)snprintf(l->user.authcid, sizeof(l->user.authcid), "%s", who->authcid);
	(void)snprintf(l->user.peer, sizeof(l->user.peer), "%s", http_request_of(x)->peer);
	if (who->app_password != NULL)
		(void)snprintf(l->user.credential, sizeof(l->user.credential), JMAP_APP_CREDENTIAL "%s",
		               who->app_password);
	else if (who->has_token)
		(void)snprintf(l->user.credential, sizeof(l->user.credential), "token");
	find_own_account(l);
}

static void start_jmap_login(struct frontend *fe, struct http_exchange *x, enum http_mail_protocol protocol,
                             fe_jmap_handler *handler)
{
	struct jmap_login *l = must_calloc(1, sizeof(*l));

	l->x = x;
	l->handler = handler;
	l->user.protocol = protocol;
	l->user.shard = fe_shard_of(fe, http_loop(x));
	l->pause = (struct fe_jmap_pause){ .shard = l->user.shard, .fn = find_own_account, .arg = l };
	http_on_abort(x, free_jmap_login, l);
	http_login_for_mail(x, protocol, on_jmap_user_known, l);
}

void fe_jmap_log_in(struct frontend *fe, struct http_exchange *x, enum http_mail_protocol protocol,
                    fe_jmap_handler *handler)
{
	if (!http_accepts_secrets(x)) {
		http_respond_problem(x, 403, "%s needs HTTPS, except from this host or with allowplaintext.",
		                     protocol == HTTP_DAV ? "DAV" : "JMAP");
	} else if (http_field(x, "Authorization").n == 0) {
		http_add_mail_challenges(x, false);
		http_respond_problem(x, 401, "Send a password or a token in the field Authorization.");
	} else {
		start_jmap_login(fe, x, protocol, handler);
	}
}

/* ---- origins ---- */

/* Returns false for a page that may not use JMAP. Such requests are refused, because a browser adds the credentials
 * that it remembers even to those that need no preflight. */
static bool admit_origin(const struct frontend *fe, struct http_exchange *x)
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
	} else if (config_has_word(config, "jmap_cors_origins", BYTES_LIT("*")) && http_field(x, "Upgrade").n == 0) {
		http_add_field(x, "Access-Control-Allow-Origin", BYTES_LIT("*"));
	} else {
		return false;
	}
	http_add_field(x, "Access-Control-Expose-Headers",
	               BYTES_LIT("Content-Disposition, Retry-After, WWW-Authenticate"));
	return true;
}

static void answer_preflight(struct http_exchange *x, const char *methods)
{
	http_add_field(x, "Allow", bytes_of(methods));
	http_add_field(x, "Access-Control-Allow-Methods", bytes_of(methods));
	http_add_field(x, "Access-Control-Allow-Headers",
	               BYTES_LIT("Authorization, Cache-Control, Content-Type, Last-Event-ID, X-Requested-With"));
	http_add_field(x, "Access-Control-Max-Age", BYTES_LIT("3600"));
	http_respond(x, 204, NULL, BYTES_NONE);
}

void fe_jmap_authenticate(struct frontend *fe, struct http_exchange *x, const char *methods, fe_jmap_handler *handler)
{
	const struct bytes method = http_request_of(x)->method;

	if (!config_switch(fe->config, "jmap")) {
		http_respond_problem(x, 404, "JMAP is turned off (jmap: no).");
	} else if (!admit_origin(fe, x)) {
		http_respond_problem(x, 403, "Pages of this origin may not use JMAP (jmap_cors_origins).");
	} else if (bytes_equal_str(method, "OPTIONS")) {
		answer_preflight(x, methods);
	} else if (!http_list_has(bytes_of(methods), method)) {
		http_add_field(x, "Allow", bytes_of(methods));
		http_respond_problem(x, 405, "Use %s here.", methods);
	} else {
		fe_jmap_log_in(fe, x, HTTP_JMAP, handler);
	}
}
