/* fe_dav_feed.c - the secret addresses of calendars, which need no login.
 *
 * A wrong address is no failed login. A secret has 128 random bits, and subscribers poll a revoked one for years. */
#include <stdio.h>
#include <string.h>

#include "fe_dav.h"
#include "fe_dav_request.h"
#include "fe_web.h"
#include "permit.h"
#include "sources.h"

struct feed_address {
	struct bytes account_id, secret;
	struct source_asker asker;
};

/* The answer is the same for every cause, so that it reveals nothing about an account. */
static void deny_feed(struct fe_dav_request *r)
{
	fe_dav_refuse(r, 404, NULL, "There is no calendar at this address.");
}

static void answer_feed(struct fe_dav_request *r)
{
	if (fe_dav_status_of(&r->calls[0]) == 404) {
		deny_feed(r);
		return;
	}
	conn_set_user(http_conn(r->x), r->user.name);
	fe_dav_pass_on_first(r);
}

static void send_feed_call(struct fe_dav_request *r)
{
	const struct feed_address *f = r->context;

	(void)fe_dav_add_call(r, names_inbox_in(&r->arena, &r->names, r->names.user), DAV_FEED_CALL,
	                      json_pack("{s:o, s:O}", "secret", jmap_string(f->secret), "fields", r->head.fields));
	fe_dav_send_calls(r, answer_feed);
}

static void recheck_feed_owner(void *request)
{
	struct fe_dav_request *r = request;
	struct feed_address *f = r->context;
	const enum source_standing standing = sources_recheck(&f->asker, r->names.user, false);

	if (standing == STANDING_LOST)
		deny_feed(r);
	else if (standing != STANDING_WAITS)
		fe_dav_wait_for_turn(r, FE_CALL_FEED, send_feed_call);
}

static void end_feed_recheck(void *asker)
{
	sources_end(asker);
}

static bool is_feed_permitted(struct registry_txn *t, const struct config *config, const struct account *owner)
{
	struct permit p = { .form = PERMIT_FEED, .kind = CREDENTIAL_FEED_SECRET, .id = "", .holder.name = owner->name };

	permit_set_account(&p.holder, bytes_of(owner->id));
	return permit_judge(&(struct permit_context){ t, config, NULL }, &p).state == PERMIT_VALID;
}

/* The request acts as the owner from here on. */
static void find_feed_owner(struct fe_dav_request *r)
{
	const struct feed_address *f = r->context;
	const uint64_t mark = on_demand_mark();
	struct registry_txn *t = registry_read();
	struct account owner;
	const bool is_served = account_by_id(t, f->account_id, &owner) && owner.state != ACCOUNT_EMPTY &&
	                       is_feed_permitted(t, r->fe->config, &owner);
	const bool is_certain = registry_is_certain(t, REGISTRY_TO_REFUSE) && on_demand_mark() == mark;

	if (is_served) {
		(void)snprintf(r->user.name, sizeof(r->user.name), "%s", owner.name);
		(void)snprintf(r->user.id, sizeof(r->user.id), "%s", owner.id);
		r->names.user = bytes_of(r->user.name);
	}
	registry_end(&t);
	if (!is_certain)
		fe_dav_retry(r, find_feed_owner);
	else if (is_served)
		recheck_feed_owner(r);
	else
		deny_feed(r);
}

static bool parse_feed_path(struct bytes path, struct feed_address *f)
{
	const struct bytes rest = bytes_from(path, strlen(DAV_FEEDS));
	const struct bytes file = bytes_from(rest, bytes_find(rest, '/') + 1);

	f->account_id = bytes_sub(rest, 0, bytes_find(rest, '/'));
	f->secret = bytes_sub(file, 0, ACCOUNT_ID_LENGTH);
	return f->account_id.n == ACCOUNT_ID_LENGTH && jmap_is_id(f->account_id) && jmap_is_id(f->secret) &&
	       bytes_equal_str(bytes_from(file, ACCOUNT_ID_LENGTH), ".ics");
}

static void begin_feed_request(struct frontend *fe, struct http_exchange *x)
{
	struct fe_caller nobody = { .shard = fe_shard_of(fe, http_loop(x)), .protocol = HTTP_DAV };
	struct fe_dav_request *r = fe_dav_request_new(x, &nobody);
	struct feed_address *f = arena_alloc(&r->arena, sizeof(*f));

	(void)snprintf(r->user.peer, sizeof(r->user.peer), "%s", http_request_of(x)->peer);
	f->asker = (struct source_asker){ .wake = recheck_feed_owner, .arg = r };
	arena_on_free(&r->arena, end_feed_recheck, &f->asker);
	r->context = f;
	if (parse_feed_path(r->path, f))
		find_feed_owner(r);
	else
		deny_feed(r);
}

void fe_dav_serve_feed(struct frontend *fe, struct http_exchange *x)
{
	if (fe_dav_check_offered(fe, x, true) && fe_web_require_get(x, "A feed can only be read."))
		begin_feed_request(fe, x);
}
