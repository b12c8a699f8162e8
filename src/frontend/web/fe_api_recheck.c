/* fe_api_recheck.c - asks LDAP or SQL about a caller who has sent a token or a cookie, as a password's check would. */
#include <stdlib.h>

#include "alloc.h"
#include "fe_api.h"
#include "sources.h"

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

static void recheck_caller(void *arg)
{
	struct caller_recheck *r = arg;
	struct api_message who = { 0 };
	enum source_standing standing;
	struct fault why;

	(void)api_message_read(buffer_bytes(&r->who), &who);
	standing = sources_recheck(&r->asker, who.at[API_FIELD_CALLER], false);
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

void fe_api_recheck_and_forward(struct frontend *fe, struct http_exchange *x, const struct api_message *who,
                                struct bytes set_cookie)
{
	struct caller_recheck *r;

	if (!sources_are_used() || (who->at[API_FIELD_TOKEN].n == 0 && who->at[API_FIELD_SESSION].n == 0)) {
		fe_api_forward(fe, x, who, set_cookie);
		return;
	}
	r = must_alloc(sizeof(*r));
	*r = (struct caller_recheck){ .fe = fe, .x = x, .asker = { .wake = recheck_caller, .arg = r } };
	api_message_write(who, &r->who);
	buffer_add(&r->set_cookie, set_cookie);
	http_on_abort(x, free_caller_recheck, r);
	recheck_caller(r);
}
