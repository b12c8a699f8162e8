/* fe_call_login.c - from a request to its user: the credentials, the INBOX and the account's id. */
#include <stdio.h>
#include <stdlib.h>

#include "account.h"
#include "alloc.h"
#include "fair_load.h"
#include "fe_call.h"
#include "loop_step.h"
#include "missing.h"
#include "own_link.h"
#include "permit.h"
#include "policy.h"
#include "registry.h"

struct caller_login {
	struct http_exchange *x;
	fe_call_handler *handler;
	struct fe_caller user;
	struct permit *permit;
	struct fe_pause pause;
	struct loop_step turn;
	struct own_link *link; /* for XAUTOCREATE */
	bool has_refreshed, has_autocreated;
};

static void free_caller_login(void *arg)
{
	struct caller_login *l = arg;

	own_link_drop(&l->link);
	fe_pause_cancel(&l->pause);
	free(l->permit);
	loop_step_cancel(&l->turn);
	free(l);
}

static void refuse_caller_login(struct caller_login *l, unsigned status, const char *detail)
{
	http_respond_problem(l->x, status, "%s", detail);
	free_caller_login(l);
}

/* ---- autocreate ---- */

static void write_autocreate(void *arg, struct conn *c)
{
	conn_write(c, BYTES_LIT(OWN_LINK_TAG " XAUTOCREATE\r\n"));
}

/* The list shows whether it has worked. */
static void on_autocreate_answered(void *arg, const struct imap_response *r)
{
	struct caller_login *l = arg;

	l->link = NULL;
	l->has_autocreated = true;
	fe_pause_to_refresh(&l->pause);
}

static void retry_caller_login(struct caller_login *l, const char *detail)
{
	if (!fe_pause_to_retry(&l->pause, FE_CALL_COPY_PATIENCE_MS))
		refuse_caller_login(l, 503, detail);
}

static void on_autocreate_lost(void *arg, const char *why, enum master_end end, uint64_t epoch)
{
	struct caller_login *l = arg;

	l->link = NULL;
	retry_caller_login(l, "No server can create the INBOX now.");
}

static void autocreate_or_refuse(struct caller_login *l, struct bytes inbox)
{
	static const struct own_link_events events = { .write = write_autocreate,
		                                       .answered = on_autocreate_answered,
		                                       .lost = on_autocreate_lost };
	const struct frontend *fe = l->user.shard->fe;
	const struct bytes user = bytes_of(l->user.name);
	char server[LOCATIONS_SERVER_MAX];

	if (l->has_autocreated || !config_switch(fe->config, "autocreate") || auth_is_any_admin(fe->config, user) ||
	    auth_is_proxy(fe->config, user))
		refuse_caller_login(l, 403, "This user has no INBOX.");
	else if (!locations_any_server(fe->locations, inbox, server) ||
	         (l->link = own_link_start(l->user.shard, server, l->user.name, &events, l)) == NULL)
		retry_caller_login(l, "No server can create the INBOX now.");
	else
		l->link->login.as.ticket = l->user.ticket;
}

/* ---- the user's own account ---- */

/* Returns ACCOUNT_EMPTY if there is no record. */
static enum account_state read_own_account(struct fe_caller *user)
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

static void finish_caller_login(struct caller_login *l)
{
	http_on_abort(l->x, NULL, NULL);
	l->handler(l->x, &l->user);
	free_caller_login(l);
}

static void find_own_account(void *arg)
{
	struct caller_login *l = arg;
	const struct frontend *fe = l->user.shard->fe;
	const uint64_t mark = on_demand_mark();
	const struct names names = frontend_names(fe, bytes_of(l->user.name), false);
	const enum account_state state = read_own_account(&l->user);
	struct arena arena = { 0 };
	const struct bytes inbox = names_inbox_in(&arena, &names, names.user);
	struct place place;
	enum locations_result found;

	found = locations_find(fe->locations, inbox, &arena, &place);
	if (found == LOCATIONS_FOUND && !place.is_active && state == ACCOUNT_NEW)
		found = LOCATIONS_NONE; /* only its name is reserved */
	if (on_demand_mark() != mark || found == LOCATIONS_UNKNOWN || found == LOCATIONS_FAILED) {
		retry_caller_login(l, "This frontend's list of mailboxes is incomplete.");
	} else if (found == LOCATIONS_FOUND && l->user.id[0] != '\0') {
		finish_caller_login(l);
	} else if (!l->has_refreshed) {
		l->has_refreshed = true;
		fe_pause_to_refresh(&l->pause);
	} else if (found == LOCATIONS_FOUND) {
		retry_caller_login(l,
		                   "The user has no account id yet. Ids are assigned when all daemons are upgraded.");
	} else if (!fe_pause_may_refuse(&l->pause)) {
		refuse_caller_login(l, 503, "The user's INBOX is not known now: " FE_CALL_LIST_UNCERTAIN ".");
	} else if (account_awaits_inbox(fe->config, names.user)) {
		retry_caller_login(l, "The user's INBOX is still being created.");
	} else {
		autocreate_or_refuse(l, inbox);
	}
	arena_fini(&arena);
}

static void accept_caller(struct caller_login *l, const struct permit *p)
{
	(void)snprintf(l->user.name, sizeof(l->user.name), "%s", p->user.name != NULL ? p->user.name : p->holder.name);
	l->user.permit = l->permit = permit_copy(p);
	l->user.ticket = p->stored_ticket;
	(void)snprintf(l->user.peer, sizeof(l->user.peer), "%s", http_request_of(l->x)->peer);
	if (p->kind == CREDENTIAL_APP_PASSWORD)
		(void)snprintf(l->user.credential, sizeof(l->user.credential), CALL_APP_CREDENTIAL "%s", p->id);
	else if (p->kind == CREDENTIAL_OAUTH_TOKEN)
		(void)snprintf(l->user.credential, sizeof(l->user.credential), "token");
	fair_load_note_request(fair_domain_of(fair_key(bytes_of(l->user.name))));
	if (fair_load_is_contested())
		loop_step_queue(l->user.shard->loop, &l->turn, l->user.name, find_own_account, l);
	else
		find_own_account(l);
}

static void on_caller_known(struct http_exchange *x, const struct identity *who, void *arg)
{
	accept_caller(arg, who->permit);
}

static struct caller_login *new_caller_login(struct frontend *fe, struct http_exchange *x,
                                             enum http_mail_protocol protocol, fe_call_handler *handler)
{
	struct caller_login *l = must_calloc(1, sizeof(*l));

	l->x = x;
	l->handler = handler;
	l->user.protocol = protocol;
	l->user.shard = fe_shard_of(fe, http_loop(x));
	l->pause = (struct fe_pause){ .fe = fe, .fn = find_own_account, .arg = l };
	http_on_abort(x, free_caller_login, l);
	return l;
}

void fe_call_resume_login(struct frontend *fe, struct http_exchange *x, const struct permit *p,
                          fe_call_handler *handler)
{
	accept_caller(new_caller_login(fe, x, HTTP_JMAP, handler), p);
}

void fe_call_log_in(struct frontend *fe, struct http_exchange *x, enum http_mail_protocol protocol,
                    fe_call_handler *handler)
{
	if (!http_accepts_secrets(x)) {
		http_respond_problem(x, 403, "%s needs HTTPS, except from this host or with allowplaintext.",
		                     protocol == HTTP_DAV ? "DAV" : "JMAP");
	} else if (http_field(x, "Authorization").n == 0) {
		http_add_mail_challenges(x, false);
		http_respond_problem(x, 401, "Send a password or a token in the field Authorization.");
	} else {
		http_login_for_mail(x, protocol, on_caller_known, new_caller_login(fe, x, protocol, handler));
	}
}
