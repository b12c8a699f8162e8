/* import_forwards.c - names the forwarding that needs the operator when users change sides.
 *
 * Only the side that serves a user may forward their mail. Roost does not pass mail to the old server, so what it
 * forwards to an unswitched user stays hidden until their switch. */
#include "import_private.h"

#include "account_rules.h"
#include "arena_grow.h"
#include "fe_address.h"
#include "import_record.h"
#include "registry_remote.h"

#define MAX_NAMED_RECIPIENTS 10 /* in one line */

struct forward_review {
	const struct import_job *job;
	struct registry_txn *txn;
	struct arena arena;
	struct map in_run; /* the ids of the run's accounts */
	struct bytes *forwarders;
	size_t forwarder_count, forwarder_capacity;
};

/* The unswitched users whom one user's forwarding reaches. */
struct hidden_recipients {
	struct map seen;
	struct buffer names;
	bool has_one_of_run;
};

static bool add_forwarder(void *arg, struct bytes id, const json_t *rules)
{
	struct forward_review *r = arg;

	if (forwarding_from_record(rules).count == 0)
		return true;
	r->forwarders = arena_grow(&r->arena, r->forwarders, r->forwarder_count, &r->forwarder_capacity,
	                           sizeof(*r->forwarders));
	r->forwarders[r->forwarder_count++] = arena_copy(&r->arena, id);
	return true;
}

static void add_hidden_recipient(struct forward_review *r, const struct account *forwarder, const char *name,
                                 struct hidden_recipients *to)
{
	struct account a;
	bool is_in_run;

	if (!account_by_name(r->txn, r->job->config, bytes_of(name), &a) || import_record_source_since(&a) == 0)
		return;
	is_in_run = map_get(&r->in_run, bytes_of(a.id)) != NULL;
	/* A check foresees the switch of all its users. */
	if (is_in_run && r->job->task == IMPORT_CHECK && !import_record_has_switch(forwarder))
		return;
	to->has_one_of_run |= is_in_run;
	if (map_put(&to->seen, bytes_of(a.id), to) != NULL)
		return;
	if (to->seen.n <= MAX_NAMED_RECIPIENTS)
		buffer_addf(&to->names, "%s%s", to->seen.n > 1 ? ", " : "", a.name);
}

static void find_hidden_recipients(struct forward_review *r, const struct account *forwarder, const char *address,
                                   struct hidden_recipients *to)
{
	struct fe_lookup lookup = { .is_delivery = true, .command = { r->job->config, r->txn } };
	bool is_ours;

	if (fe_address_predict(&lookup, bytes_of(address), &is_ours) == FE_ADDRESS_FOUND && is_ours) {
		for (size_t i = 0; i < lookup.targets.count; i++) {
			if (lookup.targets.at[i].kind == TARGET_ACCOUNT)
				add_hidden_recipient(r, forwarder, lookup.targets.at[i].user, to);
		}
	}
	fe_lookup_forget(&lookup);
}

/* False: there are none that concern this run. */
static bool report_hidden_recipients(struct forward_review *r, const struct account *user, const struct forwarding *f)
{
	struct hidden_recipients found = { 0 };
	bool is_reported;

	for (size_t i = 0; i < f->count; i++)
		find_hidden_recipients(r, user, f->addresses[i], &found);
	if (found.seen.n > MAX_NAMED_RECIPIENTS)
		buffer_addf(&found.names, " and %zu others", found.seen.n - MAX_NAMED_RECIPIENTS);
	is_reported = found.has_one_of_run || (found.seen.n > 0 && map_get(&r->in_run, bytes_of(user->id)) != NULL);
	if (is_reported)
		import_job_decision(
			r->job,
			"%s: forwards to unswitched users, who cannot see what Roost forwards: %.*s. Switch them too, or let only the old server forward: keep its entry, and run `roost user forward %s --off`",
			user->name, BYTES_FMT(buffer_bytes(&found.names)), user->name);
	map_fini(&found.seen);
	buffer_fini(&found.names);
	return is_reported;
}

static const char *describe_forwarding(struct arena *a, const struct forwarding *f)
{
	struct buffer text = { 0 };

	for (size_t i = 0; i < f->count; i++)
		buffer_addf(&text, "%s%s", i > 0 ? ", " : "", f->addresses[i]);
	buffer_add_str(&text, f->keeps_copy ? ", with a copy" : ", without a copy");
	return arena_adopt_str(a, &text);
}

static void review_forwarder(struct forward_review *r, struct bytes id)
{
	const struct forwarding f = forwarding_from_record(registry_peek(r->txn, RULES_RECORDS, id));
	const bool is_in_run = map_get(&r->in_run, id) != NULL;
	const enum import_task task = r->job->task;
	struct account user;

	if (!account_by_id(r->txn, id, &user) || user.state == ACCOUNT_DELETED)
		return;
	if (import_record_has_switch(&user)) {
		if (!report_hidden_recipients(r, &user, &f) && is_in_run && task == IMPORT_SWITCH)
			import_job_decision(r->job,
			                    "%s: Roost now forwards to %s: make sure that the old server does not",
			                    user.name, describe_forwarding(&r->arena, &f));
	} else if (is_in_run && task == IMPORT_CHECK) {
		(void)report_hidden_recipients(r, &user, &f);
	} else if (is_in_run && task == IMPORT_SWITCH_BACK) {
		import_job_decision(
			r->job,
			"%s: the old server must forward again to %s: restore that there, or it ends, and `roost import-site` removes it from Roost too",
			user.name, describe_forwarding(&r->arena, &f));
	}
}

/* The report prints a line once, so this may be repeated. */
static bool review_forwarders(void *arg, struct registry_txn *t, struct fault *why)
{
	struct forward_review r = { .job = arg, .txn = t };
	struct account a;

	registry_list(t, RULES_RECORDS, BYTES_NONE, BYTES_NONE, add_forwarder, &r);
	for (size_t i = 0; r.forwarder_count > 0 && i < r.job->account_count; i++) {
		if (account_by_name(t, r.job->config, bytes_of(r.job->accounts[i].new_name), &a))
			(void)map_put(&r.in_run, bytes_of(a.id), &r);
	}
	for (size_t i = 0; i < r.forwarder_count; i++)
		review_forwarder(&r, r.forwarders[i]);
	map_fini(&r.in_run);
	arena_fini(&r.arena);
	return !registry_has_failed(t, why);
}

void import_forwards_report(struct import_job *j)
{
	struct fault why;
	bool is_old;

	if (j->is_shared || j->task == IMPORT_COPY)
		return;
	if (!registry_remote_if_kept(j->config, review_forwarders, j, &is_old, &why))
		import_job_decision(j, "the users' forwarding cannot be read, so repeat the command: %s", why.what);
}
