/* email_query_changes.c - Email/queryChanges (RFC 8621 section 4.5).
 *
 * Old results are not stored. Each email whose place may have changed is *affected*: it is reported as removed unless
 * it is new, and as added if it is among the results now. The results are only listed as far as the last of those. */
#include "email_search.h"
#include "type_private.h"

#include <stdlib.h>

struct query_diff {
	struct email_search *search;
	bool *is_affected;           /* by email */
	bool *is_widened;            /* by thread */
	bool *is_expected;           /* by thread */
	size_t expected;             /* affected emails that have yet to be found among the results */
	uint32_t up_to;              /* the email after which nothing is reported; 0: none */
	struct number_list affected; /* the live ones */
	json_t *removed;
};

static void affect_email(struct query_diff *d, uint32_t email, bool is_new)
{
	const struct ledger_email *e = ledger_email(d->search->ledger, email);

	d->is_affected[email] = true;
	if (e->stamp.is_live)
		number_list_add(&d->affected, email);
	if (!is_new)
		(void)json_array_append_new(d->removed, json_string(e->id));
}

/* If threads are only collapsed, the unchanged emails of THREAD match and are ordered as before. So only the first of
 * them can have stood for the thread, or stand for it now. */
static void affect_thread(struct query_diff *d, uint32_t thread)
{
	struct email_search *s = d->search;
	const struct ledger *l = s->ledger;
	bool is_ascending = false;
	const bool knows_first = !s->uses_threads && email_search_is_by_arrival(s, &is_ascending);
	uint32_t first = 0;

	for (uint32_t email = ledger_thread(l, thread)->emails; email != 0;
	     email = ledger_email(l, email)->next_in_thread) {
		if (d->is_affected[email] || (!s->uses_threads && email_match(s, email) != FILTER_PASSES))
			continue;
		if (!knows_first)
			affect_email(d, email, false);
		else if (first == 0 || !is_ascending)
			first = email;
	}
	if (first != 0)
		affect_email(d, first, false);
}

static void affect_changed(struct query_diff *d, const struct ledger_changes *changes)
{
	const struct email_search *s = d->search;
	const struct ledger *l = s->ledger;

	for (size_t i = 0; i < changes->count; i++) {
		const struct ledger_change *change = &changes->at[i];
		const struct ledger_stamp *stamp = &ledger_email(l, change->index)->stamp;

		/* An email that was destroyed and has come back is not new. */
		if (s->is_mutable || change->kind != LEDGER_UPDATED)
			affect_email(d, change->index,
			             change->kind == LEDGER_CREATED && stamp->first == stamp->created);
	}
	for (size_t i = 0; (s->collapses_threads || s->uses_threads) && i < changes->count; i++) {
		const uint32_t email = changes->at[i].index, thread = ledger_email(l, email)->thread;

		if (d->is_affected[email] && thread != 0 && !d->is_widened[thread]) {
			d->is_widened[thread] = true;
			affect_thread(d, thread);
		}
	}
}

static void count_expected(struct query_diff *d)
{
	struct email_search *s = d->search;

	for (size_t i = 0; i < d->affected.count; i++) {
		const uint32_t email = d->affected.at[i], thread = ledger_email(s->ledger, email)->thread;

		if ((s->collapses_threads && d->is_expected[thread]) || email_match(s, email) != FILTER_PASSES)
			continue;
		d->is_expected[thread] = true;
		d->expected++;
	}
}

/* email_result_fn. */
static bool diff_needs_more(void *arg, uint32_t email)
{
	struct query_diff *d = arg;

	d->expected -= d->is_affected[email];
	return d->expected > 0 && email != d->up_to;
}

static bool respond_with_diff(struct query_diff *d, size_t total)
{
	struct email_search *s = d->search;
	json_t *added = json_array(), *response;
	struct jmap_query_error e;

	for (size_t i = 0; i < s->results.count; i++) {
		const uint32_t email = s->results.at[i];

		if (d->is_affected[email])
			(void)json_array_append_new(added,
			                            json_pack("{s:s, s:I}", "id", ledger_email(s->ledger, email)->id,
			                                      "index", (json_int_t)i));
		if (email == d->up_to)
			break;
	}
	response = jmap_query_changes_response(&s->query, jmap_state(s->call, LEDGER_EMAIL), json_incref(d->removed),
	                                       added, total == SIZE_MAX ? s->results.count : total, &e);
	return response != NULL ? call_respond(s->call, NULL, response) : call_fail(s->call, e.type, "%s", e.text);
}

static bool report_diff(struct query_diff *d, const struct ledger_changes *changes)
{
	struct email_search *s = d->search;
	const size_t total = email_search_known_total(s);
	const bool needs_all = s->query.wants_total && total == SIZE_MAX;

	affect_changed(d, changes);
	/* An email that has come back may have a new date, so it no longer marks the end of what the client has. */
	if (d->is_affected[d->up_to])
		d->up_to = 0;
	if (s->lacking == 0 && json_array_size(d->removed) > (size_t)s->query.max_changes)
		return respond_with_diff(d, total);
	count_expected(d);
	if (s->lacking == 0 && (needs_all || d->expected > 0))
		email_search_list(s, needs_all ? NULL : diff_needs_more, d);
	return s->lacking > 0 || respond_with_diff(d, total);
}

/* email_pass_fn. */
static bool run_diff_pass(struct email_search *s)
{
	const struct ledger *l = s->ledger;
	struct query_diff d = { .search = s };
	struct ledger_changes changes;
	bool ok;

	if (!ledger_changes(l, LEDGER_EMAIL, s->query.since, JMAP_MAX_QUERY_IDS, &s->arena, &changes))
		return call_fail(s->call, "cannotCalculateChanges", "that state is unknown or too old");
	if (changes.has_more)
		return call_fail(s->call, "cannotCalculateChanges", "more than %d emails have changed",
		                 JMAP_MAX_QUERY_IDS);
	d.is_affected = arena_array(&s->arena, l->email_count, sizeof(bool));
	d.is_widened = arena_array(&s->arena, l->thread_count, sizeof(bool));
	d.is_expected = arena_array(&s->arena, l->thread_count, sizeof(bool));
	d.removed = json_array();
	if (!s->is_mutable && s->query.up_to.p != NULL)
		d.up_to = ledger_find_email(l, jmap_resolve_id(s->call, s->query.up_to));
	ok = report_diff(&d, &changes);
	json_decref(d.removed);
	free(d.affected.at);
	return ok;
}

bool jmap_email_query_changes(struct call *c)
{
	struct email_search s = { .call = c };

	return type_read_query_changes(c, "collapseThreads", &s.query) && email_search_run(&s, run_diff_pass);
}
