/* fe_api_recheck.c - asks LDAP or SQL about a caller who has sent a token or a cookie, as a password's check would.
 * A login process that lacks changes also asks its frontend whether they concern the caller. */
#include <stdlib.h>
#include <string.h>

#include "account_login.h"
#include "alloc.h"
#include "api_token.h"
#include "domain.h"
#include "factors.h"
#include "fe_api.h"
#include "frontend_private.h"
#include "http_relay.h"
#include "permit_watch.h"
#include "registry.h"
#include "registry_batch.h"
#include "registry_position.h"
#include "sources.h"
#include "web_session.h"

#define LOST_ENTRY_TEXT "the user's entry in LDAP or SQL is missing or disabled"

struct caller_recheck {
	struct frontend *fe;
	struct http_exchange *x;
	struct buffer who; /* an api_message */
	struct buffer set_cookie;
	struct source_asker asker;
};

static void free_caller_recheck(void *arg)
{
	struct caller_recheck *r = arg;

	sources_end(&r->asker);
	buffer_fini(&r->who);
	buffer_fini(&r->set_cookie);
	free(r);
}

static bool needs_source_recheck(const struct api_message *who)
{
	return sources_are_used() && (who->at[API_FIELD_TOKEN].n > 0 || who->at[API_FIELD_SESSION].n > 0);
}

static void recheck_caller(void *arg)
{
	struct caller_recheck *r = arg;
	struct api_message who = { 0 };
	enum source_standing standing;
	struct fault why;

	(void)api_message_read(buffer_bytes(&r->who), &who);
	standing = needs_source_recheck(&who) ? sources_recheck(&r->asker, who.at[API_FIELD_CALLER], false)
	                                      : STANDING_GOOD;
	if (standing == STANDING_WAITS)
		return;
	http_on_abort(r->x, NULL, NULL);
	if (standing != STANDING_GOOD && who.at[API_FIELD_TOKEN].n > 0) {
		(void)fault_set(&why, FAULT_CLIENT, LOST_ENTRY_TEXT);
		fe_api_refuse_token(r->x, who.at[API_FIELD_TOKEN], &why);
	} else if (standing == STANDING_LOST) {
		http_add_field(r->x, "WWW-Authenticate", BYTES_LIT("Bearer realm=\"Roost\", error=\"invalid_token\""));
		http_respond_problem(r->x, 401, LOST_ENTRY_TEXT);
	} else {
		fe_api_forward(r->fe, r->x, &who, buffer_bytes(&r->set_cookie));
	}
	free_caller_recheck(r);
}

static void add_record_version(struct registry_txn *t, const char *kind, struct bytes name, struct buffer *batch)
{
	char *key = must_printf("%s%.*s", kind, BYTES_FMT(name));
	/* An account has no secret, so it is sent with its value. */
	const bool is_exported = strcmp(kind, ACCOUNT_RECORDS) == 0 && registry_export_record(t, bytes_of(key), batch);

	if (name.n > 0 && !is_exported)
		registry_batch_add(batch, &(struct registry_line){ .key = bytes_of(key),
		                                                   .version = registry_version(t, kind, name) });
	free(key);
}

/* Sends the versions of all records whose change can revoke the access of WHO. */
static void confirm_caller(struct caller_recheck *r, const struct api_message *who)
{
	const struct bytes name = who->at[API_FIELD_CALLER], token = who->at[API_FIELD_TOKEN];
	struct registry_txn *t = registry_read();
	const struct factor_owner factors = factor_owner_of(t, r->fe->config, name);
	struct buffer batch = { 0 }, domain = { 0 };
	struct bytes names[PERMIT_RECORD_NAMES] = { [PERMIT_BY_USER_NAME] = name };
	struct account a;

	if (login_account_find(t, r->fe->config, name, &a))
		names[PERMIT_BY_ACCOUNT_ID] = bytes_of(a.id);
	if (domain_normalize(bytes_from(name, bytes_rfind(name, '@') + 1), &domain, NULL))
		names[PERMIT_BY_DOMAIN] = buffer_bytes(&domain);
	if (token.n > 0) {
		add_record_version(t, TOKEN_RECORDS, token, &batch);
		add_record_version(t, DOMAIN_RECORDS, json_get_bytes(registry_peek(t, TOKEN_RECORDS, token), "domain"),
		                   &batch);
	} else {
		names[PERMIT_BY_FACTOR_OWNER] = factors.key;
		names[PERMIT_BY_FACTOR_RULE] = BYTES_LIT(SITE_FACTOR_RECORD);
	}
	for (const struct permit_record *record = permit_records; record->kind != NULL; record++) {
		if (names[record->name].n > 0)
			add_record_version(t, record->kind, names[record->name], &batch);
	}
	if (who->at[API_FIELD_SESSION].n > 0)
		add_record_version(t, LOGOUT_RECORDS, name, &batch);
	registry_end(&t);
	http_relay_confirm(r->x, buffer_bytes(&batch), recheck_caller, r);
	buffer_fini(&batch);
	buffer_fini(&domain);
}

void fe_api_recheck_and_forward(struct frontend *fe, struct http_exchange *x, const struct api_message *who,
                                struct bytes set_cookie)
{
	const bool lacks_changes = who->at[API_FIELD_CALLER].n > 0 &&
	                           http_relay_frontend_position(x) > registry_reached_position();
	struct caller_recheck *r;

	if (!lacks_changes && !needs_source_recheck(who)) {
		fe_api_forward(fe, x, who, set_cookie);
		return;
	}
	r = must_alloc(sizeof(*r));
	*r = (struct caller_recheck){ .fe = fe, .x = x, .asker = { .wake = recheck_caller, .arg = r } };
	api_message_write(who, &r->who);
	buffer_add(&r->set_cookie, set_cookie);
	http_on_abort(x, free_caller_recheck, r);
	if (lacks_changes)
		confirm_caller(r, who);
	else
		recheck_caller(r);
}
