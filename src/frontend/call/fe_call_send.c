/* fe_call_send.c - one call on its way to the master of its account (call_wire.h). Each attempt finds the account's
 * server again, so a call follows both a failover and a move. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "clock.h"
#include "fe_call_turn.h"
#include "json_get.h"
#include "log.h"
#include "outcomes.h"
#include "own_link.h"
#include "reply_outcome.h"
#include "ticket_store.h"

/* A server remembers the last call of each lane for ten minutes, so lanes are reused. */
struct call_lane {
	struct list in_shard;
	uint8_t id[CALL_LANE_SIZE];
	uint32_t number;
};

struct fe_call_sender {
	struct fe_caller user;
	struct fe_call call;
	fe_call_reply_fn *fn;
	void *arg;

	struct fe_pause pause;
	char root[NAMES_MAX + 1], server[LOCATIONS_SERVER_MAX]; /* empty until the account is found */
	bool has_refreshed;                                     /* the list of mailboxes */
	struct call_lane *lane;                                 /* NULL: the call changes nothing */
	int64_t time;
	unsigned attempts, losses;
	struct master_losses deaths;
	bool may_have_changed; /* an earlier attempt has ended without an answer */

	struct fe_call_turn turn;
	struct own_link *link;
	bool is_sent; /* on LINK */
	struct timed_request request;
	struct call_reply reply;
	struct inflight_share share;
};

/* ---- lanes ---- */

static struct call_lane *take_call_lane(struct fe_shard *shard)
{
	struct call_lane *lane;
	char id[FRONTEND_ID_SIZE];

	if (list_is_empty(&shard->call_lanes)) {
		lane = must_calloc(1, sizeof(*lane));
		fe_choose_id(id);
		(void)bytes_read_hex(bytes_of(id), lane->id, sizeof(lane->id));
	} else {
		lane = LIST_OBJECT(shard->call_lanes.prev, struct call_lane, in_shard);
		list_remove(&lane->in_shard);
	}
	lane->number++;
	return lane;
}

/* Only after a single attempt with an answer: an abandoned one may still be running. */
static void return_call_lane(struct fe_call_sender *s)
{
	if (s->lane == NULL || s->attempts > 1 || s->lane->number == UINT32_MAX || s->user.shard->is_ending)
		return;
	list_push(&s->user.shard->call_lanes, &s->lane->in_shard);
	s->lane = NULL;
}

void fe_calls_end_shard(struct fe_shard *shard)
{
	own_links_close_idle(shard);
	while (!list_is_empty(&shard->call_lanes))
		free(LIST_OBJECT(list_shift(&shard->call_lanes), struct call_lane, in_shard));
}

/* ---- the end ---- */

static void discard_reply(struct fe_call_sender *s)
{
	call_reply_fini(&s->reply);
	(void)fe_call_charge(&s->user, &s->share, 0);
}

void fe_call_send_cancel(struct fe_call_sender **sender)
{
	struct fe_call_sender *s = *sender;

	if (s == NULL)
		return;
	*sender = NULL;
	timed_request_abandon(&s->request);
	own_link_drop(&s->link);
	fe_call_turn_end(&s->turn);
	fe_pause_cancel(&s->pause);
	discard_reply(s);
	free(s->lane);
	free(s);
}

/* A full disk has the same type as a full account. */
static bool is_temporary_call_error(const struct cause_report *report, const json_t *error, struct bytes why)
{
	const struct bytes type = bytes_of(json_get_text(error, "type"));

	if (report->type == CAUSE_LINE_ERROR)
		return true;
	if (bytes_equal_str(type, "overQuota"))
		return cause_of_error(report, why) == CAUSE_DISK_FULL;
	return bytes_starts(type, BYTES_LIT("server"));
}

/* REPORT is the backend's. It may also name a cause for one object of a /set, or for an error of DAV. */
static void note_call_outcome(struct fe_call_sender *s, const struct cause_report *report)
{
	const struct call_response *last = &s->reply.responses[s->reply.count - 1];
	json_t *error = call_is_error(last) ? call_response_parse(last) : NULL;
	const struct bytes why = bytes_of(json_get_text(error, "description"));

	if (report->type == CAUSE_LINE_ERROR && error == NULL)
		timed_request_end(&s->request, outcome_of_scope(report->scope), bytes_of(cause_name(report->cause)));
	else if (is_temporary_call_error(report, error, why))
		timed_request_end(&s->request, outcome_of_temporary_error(report, why), why);
	else
		timed_request_end(&s->request, error == NULL ? OUTCOME_SERVED : OUTCOME_IGNORED, why);
	json_decref(error);
}

static void deliver_reply(struct fe_call_sender *s)
{
	(void)fe_call_charge(&s->user, &s->share, 0);
	s->fn(s->arg, &s->reply);
	fe_call_send_cancel(&s);
}

static void report_failed_call(const struct fe_call_sender *s, const char *type, const char *why)
{
	atomic_fetch_add(&s->user.shard->fe->calls->errors[s->user.protocol], 1);
	if (s->user.protocol == HTTP_DAV)
		log_event(LOG_WARNING, "frontend.dav.call_failed", LOG_STR("user", s->user.name),
		          LOG_STR("mailbox", s->root), LOG_STR("server", s->server), LOG_STR("why", why));
	else
		log_event(LOG_WARNING, "frontend.jmap.call_failed", LOG_STR("user", s->user.name),
		          LOG_STR("method", s->call.method), LOG_STR("server", s->server), LOG_STR("type", type),
		          LOG_STR("why", why));
}

static void fail_sending(struct fe_call_sender *s, const char *type, const char *format, ...)
	__attribute__((format(printf, 3, 4)));

static void fail_sending(struct fe_call_sender *s, const char *type, const char *format, ...)
{
	struct buffer text = { 0 };
	va_list ap;

	va_start(ap, format);
	buffer_vaddf(&text, format, ap);
	va_end(ap);
	buffer_add_u8(&text, '\0');
	if (s->may_have_changed)
		type = "serverPartialFail";
	if (bytes_starts(bytes_of(type), BYTES_LIT("server")) || strcmp(type, "unknownMethod") == 0)
		report_failed_call(s, type, (const char *)text.p);
	discard_reply(s);
	call_reply_add_error(&s->reply, type, (const char *)text.p);
	if (bytes_starts(bytes_of(type), BYTES_LIT("server")))
		timed_request_end(&s->request, OUTCOME_FAILED, bytes_of((const char *)text.p));
	else
		timed_request_end(&s->request, OUTCOME_IGNORED, BYTES_NONE);
	buffer_fini(&text);
	deliver_reply(s);
}

static void retry_sending(struct fe_call_sender *s, const char *why)
{
	const struct frontend *fe = s->user.shard->fe;
	const bool is_hopeless = s->may_have_changed ? locations_is_down(fe->locations, s->server)
	                                             : outcomes_is_hopeless(fe->outcomes, s->server, TRAFFIC_HTTP);

	discard_reply(s);
	fe_call_turn_end(&s->turn);
	timed_request_retry(&s->request, why);
	if (is_hopeless || !fe_pause_to_retry(&s->pause, FRONTEND_PATIENCE_MS))
		fail_sending(s, "serverUnavailable", "the account's server is not available: %s", why);
}

/* ---- one attempt ---- */

static void write_call(void *arg, struct conn *c)
{
	struct fe_call_sender *s = arg;
	struct call_head head = { .user = s->user.name,
		                  .user_id = s->user.id,
		                  .credential = s->user.credential,
		                  .peer = s->user.peer,
		                  .account_id = s->call.account_id,
		                  .root = s->root,
		                  .method = s->call.method,
		                  .arguments = s->call.arguments,
		                  .using = s->call.using,
		                  .created_ids = s->call.created_ids,
		                  .time = s->time,
		                  .attempt = s->attempts++ };
	struct buffer text = { 0 }, ticket = { 0 };

	ticket_store_get(s->user.ticket, &ticket);
	head.ticket = buffer_bytes(&ticket);
	if (s->lane != NULL) {
		memcpy(head.lane, s->lane->id, sizeof(head.lane));
		head.number = s->lane->number;
	}
	if (head.attempt > 0)
		atomic_fetch_add(&s->user.shard->fe->calls->resent[s->user.protocol], 1);
	s->is_sent = true;
	buffer_add_str(&text, OWN_LINK_TAG " ");
	call_write_command(&text, &head, s->call.data.n);
	buffer_fini(&ticket);
	conn_write_buffer(c, &text);
	conn_write(c, s->call.data);
	conn_write(c, BYTES_LIT("\r\n"));
}

/* The outcome of a change must reach the client in any case. */
static void charge_call_reply(void *arg, size_t size)
{
	struct fe_call_sender *s = arg;

	timed_request_progress(&s->request);
	if (!fe_call_charge(&s->user, &s->share, size) && !s->call.changes) {
		own_link_drop(&s->link);
		timed_request_refused(&s->request, outcome_of_scope(cause_scope(inflight_cause(s->share.refusal))));
		fail_sending(s, "serverUnavailable", "%s", s->share.refusal);
	}
}

static void collect_call_response(void *arg, const struct imap_response *r, struct buffer *literal)
{
	struct fe_call_sender *s = arg;

	call_reply_read(&s->reply, r, literal);
}

static void on_call_answered(void *arg, const struct imap_response *r)
{
	const enum call_refusal refusal = call_refusal_of(r->code);
	struct fe_call_sender *s = arg;
	const struct cause_report report = s->link->base.report;

	s->link = NULL;
	if (bytes_equal_nocase_str(r->word, "OK") && s->reply.count > 0) {
		return_call_lane(s);
		note_call_outcome(s, &report);
		deliver_reply(s);
		return;
	}
	timed_request_refused(&s->request, outcome_of_temporary_error(&report, r->text));
	if (refusal == CALL_NOT_MASTER) {
		s->may_have_changed = s->call.changes;
		s->deaths = (struct master_losses){ 0 };
		retry_sending(s, "it is not the master");
	} else if (refusal == CALL_NOT_READY) {
		char why[200];

		(void)snprintf(why, sizeof(why), "%.*s", BYTES_FMT(r->text));
		retry_sending(s, ticket_store_refused(s->user.ticket, cause_of_error(&report, r->text), why));
	} else if (refusal == CALL_TOO_BIG) {
		fail_sending(s, "requestTooLarge", "the call is too large for the server %s: %.*s", s->server,
		             BYTES_FMT(r->text));
	} else if (bytes_equal_nocase_str(r->word, "BAD") && refusal == CALL_NO_CODE) {
		fail_sending(s, s->call.mailbox.n > 0 ? "unknownMethod" : "serverFail",
		             "the server %s runs a release without JMAP, and must be upgraded (%.*s)", s->server,
		             BYTES_FMT(r->text));
	} else {
		fail_sending(s, refusal == CALL_UNAVAILABLE ? "serverUnavailable" : "serverFail",
		             "the server %s has refused the call: %.*s", s->server, BYTES_FMT(r->text));
	}
}

static void on_call_lost(void *arg, const char *why, enum master_end end, uint64_t epoch)
{
	struct fe_call_sender *s = arg;
	const char *danger = NULL;

	timed_request_refused(&s->request, outcome_of_scope(s->link->base.refusal));
	s->link = NULL;
	if (s->is_sent) {
		s->may_have_changed = s->call.changes;
		danger = master_losses_add(&s->deaths, end, epoch);
		if (danger == NULL && ++s->losses > FRONTEND_LOSSES_MAX)
			danger = "five connections to the server were lost during this call";
	}
	if (danger != NULL)
		fail_sending(s, "serverFail", "%s", danger);
	else
		retry_sending(s, why);
}

static enum request_wait call_waits_for(const struct timed_request *r)
{
	const struct fe_call_sender *s = LIST_OBJECT(r, const struct fe_call_sender, request);

	return s->link != NULL && cause_excuses_wait(&s->link->base.report) ? REQUEST_EXCUSED : REQUEST_WAITS;
}

static void send_to_server(struct fe_call_sender *s, const char *server)
{
	static const struct own_link_events events = { .write = write_call,
		                                       .grown = charge_call_reply,
		                                       .received = collect_call_response,
		                                       .answered = on_call_answered,
		                                       .lost = on_call_lost };

	(void)snprintf(s->server, sizeof(s->server), "%s", server);
	s->is_sent = false;
	if (!fe_call_turn_ask(&s->turn, &s->user, s->server, &s->pause))
		return;
	s->request.waits_for = call_waits_for;
	timed_request_begin(&s->request, outcomes_row(s->user.shard->fe->outcomes, s->server, TRAFFIC_HTTP),
	                    (struct outcome_event){ .user = map_hash(bytes_of(s->user.name)),
	                                            .kind = (uint16_t)map_hash(bytes_of(s->call.method)),
	                                            .is_bulk = true,
	                                            .is_write = s->call.changes },
	                    s->call.data.n);
	s->link = own_link_start(s->user.shard, s->server, "", &events, s);
	if (s->link != NULL)
		return;
	if (locations_is_down(s->user.shard->fe->locations, s->server))
		fail_sending(s, "serverUnavailable", "the account's server is down");
	else
		retry_sending(s, "it has no master");
}

#define SPLIT_ACCOUNT "the mailboxes of %s are on several servers; an administrator must "

/* The folder is named as administrators write it. It is no command line, because users choose the names. */
static void refuse_split_tree(struct fe_call_sender *s, const struct fe_call_account *a)
{
	struct names names = frontend_names(s->user.shard->fe, BYTES_NONE, true);
	struct buffer folder = { 0 };

	names.is_utf8 = true;
	names_to_external(&names, bytes_of(a->elsewhere), &folder);
	fail_sending(s, "serverFail", SPLIT_ACCOUNT "move the folder \"%.*s\" to %s with `roost user move --shared`",
	             a->name, BYTES_FMT(buffer_bytes(&folder)), a->server);
	buffer_fini(&folder);
}

static void route_call(struct fe_call_sender *s, const struct fe_call_accounts *accounts)
{
	const struct fe_call_account *a = fe_call_account_of(accounts, bytes_of(s->call.account_id));

	if (a != NULL)
		(void)snprintf(s->root, sizeof(s->root), "%s", a->root);
	if (a != NULL && a->elsewhere == NULL) {
		send_to_server(s, a->server);
	} else if (s->root[0] != '\0' && locations_is_settling(s->user.shard->fe->locations, bytes_of(s->root))) {
		timed_request_refused(&s->request, outcome_of_scope(cause_scope(CAUSE_MOVING)));
		retry_sending(s, "the account is being moved");
	} else if (!s->has_refreshed) {
		s->has_refreshed = true;
		fe_pause_to_refresh(&s->pause);
	} else if (!accounts->is_certain) {
		fail_sending(s, "serverUnavailable", FE_CALL_LIST_UNCERTAIN);
	} else if (a == NULL) {
		fail_sending(s, "accountNotFound", "there is no such account, or it is not shared with this user");
	} else if (a->is_shared) {
		refuse_split_tree(s, a);
	} else {
		fail_sending(s, "serverFail", SPLIT_ACCOUNT "bring them together with `roost user gather`", a->name);
	}
}

static void attempt_call_by_mailbox(void *arg)
{
	struct fe_call_sender *s = arg;
	struct locations *list = s->user.shard->fe->locations;
	const struct bytes root = names_top(s->call.mailbox);
	const uint64_t mark = on_demand_mark();
	struct arena arena = { 0 };
	struct place place;
	enum locations_result found = locations_find(list, s->call.mailbox, &arena, &place);

	if (found != LOCATIONS_FOUND)
		found = locations_find(list, root, &arena, &place);
	arena_fini(&arena);
	(void)snprintf(s->root, sizeof(s->root), "%.*s", BYTES_FMT(root));
	if (on_demand_mark() != mark || found == LOCATIONS_UNKNOWN || found == LOCATIONS_FAILED) {
		retry_sending(s, "the list of mailboxes is incomplete");
	} else if (locations_is_settling(list, root)) {
		retry_sending(s, "the account is being moved");
	} else if (found == LOCATIONS_FOUND) {
		send_to_server(s, place.server);
	} else if (!s->has_refreshed) {
		s->has_refreshed = true;
		fe_pause_to_refresh(&s->pause);
	} else if (!fe_pause_may_refuse(&s->pause)) {
		fail_sending(s, "serverUnavailable", FE_CALL_LIST_UNCERTAIN);
	} else {
		fail_sending(s, "accountNotFound", "there is no such user");
	}
}

static void attempt_call_by_account(void *arg)
{
	struct fe_call_sender *s = arg;
	const struct fe_call_accounts *known = s->call.accounts;
	struct fe_call_accounts current = { 0 };

	s->call.accounts = NULL;
	if (known != NULL || fe_call_accounts_read_after(&s->pause, &s->user, &current))
		route_call(s, known != NULL ? known : &current);
	else
		retry_sending(s, "the list of mailboxes is incomplete, or no longer has the user");
	fe_call_accounts_fini(&current);
}

struct fe_call_sender *fe_call_send(const struct fe_caller *user, const struct fe_call *call, fe_call_reply_fn *fn,
                                    void *arg)
{
	struct fe_call_sender *s = must_alloc(sizeof(*s));

	*s = (struct fe_call_sender){ .user = *user,
		                      .call = *call,
		                      .fn = fn,
		                      .arg = arg,
		                      .pause = { .fe = user->shard->fe,
		                                 .fn = call->mailbox.n > 0 ? attempt_call_by_mailbox
		                                                           : attempt_call_by_account,
		                                 .arg = s },
		                      .lane = call->changes ? take_call_lane(user->shard) : NULL,
		                      .time = clock_wall_s() };
	fe_pause_for(&s->pause, 0);
	return s;
}

unsigned fe_call_status_of_error(struct bytes type)
{
	static const struct {
		unsigned status;
		const char *types;
	} rows[] = {
		{ 400, "invalidArguments invalidProperties" },
		{ 403, "forbidden accountReadOnly accountNotSupportedByMethod" },
		{ 404, "notFound accountNotFound" },
		{ 413, "tooLarge requestTooLarge" },
		{ 429, "rateLimit" },
		{ 503, "serverUnavailable serverPartialFail" },
		{ 507, "overQuota" },
	};

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		if (bytes_has_word(bytes_of(rows[i].types), type))
			return rows[i].status;
	}
	return 500;
}
