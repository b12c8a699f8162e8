/* dir_forgetting.c - asks the daemons what may be forgotten, raises the horizon when all have answered, and then lets
 * the deleted accounts expire (docs/internals/accounts.md, "Forgetting"). */
#include <string.h>

#include "change.h"
#include "dir_accounts_private.h"
#include "dir_registry.h"
#include "forgetting.h"
#include "json.h"
#include "log.h"
#include "option_words.h"
#include "time_trust.h"
#include "words.h"

#define ROUNDS_PER_KEEP 32
#define MIN_ROUND_MS 2000
/* The first round begins early, because the process may be restarted more often than rounds are due. */
#define FIRST_ROUND_MS 3600000
#define EXPIRY_PAUSE_MS 20

struct round_tally {
	struct registry_txn *t;
	struct arena arena;
	const char *round;
	struct forgetting_limit limit;
	uint64_t answers; /* of the current server */
	bool has_master;
};

static void hold_round(struct round_tally *r, uint64_t version, struct bytes subject, const char *predicate)
{
	if (version < r->limit.version)
		r->limit = (struct forgetting_limit){ version, arena_printf(&r->arena, "%.*s %s", BYTES_FMT(subject),
			                                                    predicate) };
}

static bool answers_round(const struct round_tally *r, const json_t *answer)
{
	return answer != NULL && strcmp(json_get_text(answer, "round"), r->round) == 0;
}

static void require_answer(struct round_tally *r, const char *server, struct bytes name)
{
	const char *daemon = arena_printf(&r->arena, "%s/%.*s", server, BYTES_FMT(name));

	if (!answers_round(r, registry_peek(r->t, FORGETTING_ANSWER_RECORDS, bytes_of(daemon))))
		hold_round(r, 0, name, "has not answered: it is down, behind or of an earlier release");
}

static bool tally_member(void *arg, struct bytes daemon, const json_t *answer)
{
	struct round_tally *r = arg;

	if (answers_round(r, answer)) {
		r->answers++;
		r->has_master = r->has_master || json_get_flag(answer, "master");
		hold_round(r, json_get_number(answer, "limit"), bytes_from(daemon, bytes_find(daemon, '/') + 1),
		           json_get_text(answer, "reason"));
	}
	return true;
}

/* A member that is down and not in sync may be known only from the number that its partners report. */
static void tally_server(struct round_tally *r, const struct server *server)
{
	struct bytes in_sync = bytes_of(server->in_sync), name;
	uint64_t members = 0, reported;

	r->answers = 0;
	r->has_master = false;
	registry_list(r->t, FORGETTING_ANSWER_RECORDS, bytes_of(arena_printf(&r->arena, "%s/", server->name)),
	              BYTES_NONE, tally_member, r);
	while (words_next(&in_sync, &name))
		require_answer(r, server->name, name);
	LIST_EACH(at, &server->members)
	{
		const struct member *m = LIST_OBJECT(at, struct member, in_server);

		require_answer(r, server->name, bytes_of(m->node.name));
		if (bytes_to_u64(option_words_find(bytes_of(m->node.options), "members"), UINT64_MAX, &reported) &&
		    reported > members)
			members = reported;
	}
	if (!r->has_master || r->answers < members)
		hold_round(r, 0, bytes_of(server->name),
		           r->has_master ? "has a member that has not answered" : "had no master in this round");
}

static bool tally_job(void *arg, struct bytes id, const json_t *job)
{
	struct round_tally *r = arg;
	uint64_t since;

	if (!bytes_to_u64(option_words_find(json_get_bytes(job, "options"), "change"), UINT64_MAX, &since))
		since = registry_version(r->t, JOB_RECORDS, id);
	hold_round(r, since - 1, json_get_bytes(job, "mailbox"), "has an open job");
	return true;
}

static uint64_t proposed_horizon(const struct directory *d)
{
	const uint64_t keep_s = config_number(d->config, "registry_keep_s");

	return keep_s != 0 ? forgetting_cutoff(keep_s) : 0;
}

/* Older answers may have reached this copy without the other records of their daemons. */
static void tally_begin(struct dir_accounts *a, struct round_tally *r)
{
	*r = (struct round_tally){ .t = registry_read(), .limit = { proposed_horizon(a->dir), "registry_keep_s" } };
	if (!time_is_trusted())
		r->limit = (struct forgetting_limit){ 0, "the mupdate server does not trust its clock" };
	forgetting_lower_limit(&r->limit, a->forgetting.has_asked ? forgetting_proposal(r->t) : 0, "registry_keep_s");
	if (r->limit.version == 0)
		return;
	r->round = forgetting_round(r->t);
	MAP_EACH (entry, &a->dir->nodes.fronts)
		require_answer(r, "", entry.key);
	MAP_EACH (entry, &a->dir->nodes.servers) {
		const struct server *server = entry.value;

		if (!server->is_foreign && dir_is_configured(a->dir, server->name))
			tally_server(r, server);
	}
	registry_list(r->t, JOB_RECORDS, BYTES_NONE, BYTES_NONE, tally_job, r);
	if (registry_has_failed(r->t, NULL))
		hold_round(r, 0, BYTES_LIT("the registry"), "cannot be read");
}

static void tally_end(struct round_tally *r)
{
	registry_end(&r->t);
	arena_fini(&r->arena);
}

void forgetting_json(struct dir_accounts *a, struct buffer *to)
{
	struct round_tally r;

	tally_begin(a, &r);
	json_key_string(to, "horizon_held_by", bytes_of(r.limit.reason));
	tally_end(&r);
}

static void conclude_round(struct dir_accounts *a)
{
	struct round_tally r;
	struct registry_horizon h;

	tally_begin(a, &r);
	h = registry_horizon_in(r.t);
	h.version = r.limit.version;
	tally_end(&r);
	a->forgetting.has_news = false;
	if (h.version > a->forgetting.agreed && h.version > h.origin) {
		a->forgetting.agreed = h.version;
		a->forgetting.expiry = (struct account_expiry){ .horizon = h.version };
		dir_registry_raise_horizon(h);
	}
	dir_status_changed(a->dir);
}

/* Updates. */

static void end_forgetting_update(struct dir_accounts *a, const struct fault *why)
{
	a->forgetting.is_updating = false;
	a->forgetting.resume_ms = loop_now_ms(a->dir->loop) + (why != NULL ? ACCOUNTS_RETRY_MS : EXPIRY_PAUSE_MS);
}

/* Masters do not journal "since". A site that is rebuilt from journals may still lack a server's records, which a
 * horizon would refute, so it too forgets nothing during its first registry_keep_s. */
static bool decide_round(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct dir_accounts *a = arg;
	const uint64_t proposal = proposed_horizon(a->dir);
	const uint64_t since = registry_version(t, FORGETTING_RECORDS, BYTES_LIT("since"));

	if (since == 0 && proposal != 0) {
		(void)registry_edit(t, FORGETTING_RECORDS, BYTES_LIT("since"));
		return true;
	}
	forgetting_begin_round(t, proposal);
	return proposal > since || fault_set(why, FAULT_TRANSIENT, "no record is old enough");
}

static void round_begun(void *arg, const struct fault *why)
{
	struct dir_accounts *a = arg;

	a->forgetting.has_asked = a->forgetting.has_asked || why == NULL;
	a->forgetting.has_news = true;
	end_forgetting_update(a, why);
}

static bool decide_expiry(void *arg, struct registry_txn *t, struct fault *why)
{
	struct dir_accounts *a = arg;

	a->forgetting.next = a->forgetting.expiry;
	account_expiry_step(t, a->dir->config, &a->forgetting.next);
	return true;
}

/* After a failure, the next round begins another pass. */
static void expiry_stepped(void *arg, const struct fault *why)
{
	struct dir_accounts *a = arg;

	a->forgetting.expiry = why == NULL ? a->forgetting.next : (struct account_expiry){ 0 };
	if (why != NULL && why->kind != FAULT_TRANSIENT && why->kind != FAULT_OPERATOR)
		log_event(LOG_WARNING, "directory.account.unwritten", LOG_FAULT(why));
	end_forgetting_update(a, why);
}

static uint64_t next_round_ms(const struct dir_accounts *a)
{
	const uint64_t keep_s = config_number(a->dir->config, "registry_keep_s");
	const uint64_t interval_ms = MIN_ROUND_MS + keep_s * 1000 / ROUNDS_PER_KEEP;

	if (a->forgetting.round_ms != 0)
		return a->forgetting.round_ms + interval_ms;
	return a->current_since_ms + (interval_ms < FIRST_ROUND_MS ? interval_ms : FIRST_ROUND_MS);
}

void forgetting_work(struct dir_accounts *a)
{
	const uint64_t now = loop_now_ms(a->dir->loop);
	uint64_t due_ms;

	if (a->forgetting.is_updating || config_number(a->dir->config, "registry_keep_s") == 0)
		return;
	if (a->forgetting.has_news && a->forgetting.expiry.horizon == 0)
		conclude_round(a);
	due_ms = a->forgetting.expiry.horizon != 0 ? a->forgetting.resume_ms : next_round_ms(a);
	a->forgetting.is_updating = now >= due_ms;
	if (now < due_ms) {
		accounts_wake(a, due_ms - now);
	} else if (a->forgetting.expiry.horizon != 0) {
		accounts_update(a, decide_expiry, expiry_stepped, a);
	} else {
		a->forgetting.round_ms = now;
		accounts_update(a, decide_round, round_begun, a);
	}
}
