/* email_search.c - lists the results of a query. In the order of arrival it stops as early as it can, and it looks up
 * facts for a growing number of emails, so that the first page of a common word does not read every match. */
#include "email_search.h"

#include <stdlib.h>

#define FIRST_PASS_FACTS 256
#define MAX_PASS_GROWTH 8
#define GROWING_PASSES 9

const struct mail_error email_search_cancelled = { .code = MAIL_NOT_MASTER, .why.what = "the search was cancelled" };

static void release_email_search(struct email_search *s)
{
	for (size_t i = 0; i < EMAIL_FACTS; i++)
		free(s->wanted[i].at);
	for (size_t i = 0; i < SORT_FACTS; i++)
		free(s->values[i]);
	free(s->facts);
	free(s->results.at);
	arena_fini(&s->arena);
}

bool email_search_is_wanted(struct call *c)
{
	return !atomic_load(&c->task.is_abandoned) || call_fail_with(c, &email_search_cancelled);
}

static bool begin_search_pass(struct email_search *s)
{
	arena_fini(&s->arena);
	for (size_t i = 0; i < EMAIL_FACTS; i++)
		s->wanted[i].count = 0;
	s->results.count = s->lacking = 0;
	s->pass++;
	s->ledger = jmap_ledger(s->call);
	return s->ledger != NULL && email_search_is_wanted(s->call);
}

bool email_search_run(struct email_search *s, email_pass_fn *run_pass)
{
	bool ok = call_bool_argument(s->call, "collapseThreads", &s->collapses_threads) && email_filter_read(s) &&
	          email_sort_read(s);

	while (ok && (ok = begin_search_pass(s) && run_pass(s)) && s->lacking > 0)
		ok = email_facts_fetch(s);
	release_email_search(s);
	return ok;
}

bool email_search_is_by_arrival(const struct email_search *s, bool *is_ascending_r)
{
	const bool has_only_arrival = s->query.sort_count == 1 && s->sort[0].by == ORDER_BY_ARRIVAL;

	*is_ascending_r = has_only_arrival && s->sort[0].is_ascending;
	return has_only_arrival || s->query.sort_count == 0;
}

size_t email_search_known_total(struct email_search *s)
{
	const struct email_condition *f = s->filter;
	size_t total = SIZE_MAX;

	if (f->test == FILTER_IN_MAILBOX && !f->is_negated) {
		const uint32_t index = email_search_folder(s, f->mailboxes);
		const struct ledger_folder *folder = &s->ledger->folders[index];

		total = index == 0 ? 0 : s->collapses_threads ? folder->threads : folder->emails;
	} else if (f->test == FILTER_ALL_OF && f->operands == NULL && !f->is_negated) {
		total = s->collapses_threads ? s->ledger->live_threads : s->ledger->live_emails;
	}
	return total;
}

/* NULL unless threads are collapsed. */
static bool *new_thread_marks(struct email_search *s)
{
	return s->collapses_threads ? arena_array(&s->arena, s->ledger->thread_count, sizeof(bool)) : NULL;
}

/* How many facts a pass asks for, if the first DECIDED emails have not filled the page: as many as the share of results
 * among those suggests. The margin grows, in case the results are spread unevenly. */
static size_t estimate_missing_facts(const struct email_search *s, size_t decided)
{
	const size_t found = s->results.count, margin = (size_t)FIRST_PASS_FACTS << (s->pass - 1);
	const bool is_predictable = s->page_end > found && s->page_end - found < MAX_PASS_GROWTH * found;

	return margin + (is_predictable ? decided * (s->page_end - found) / found : decided * MAX_PASS_GROWTH);
}

/* A folder that has all emails which meet C; or 0. */
static uint32_t find_required_folder(const struct email_search *s, const struct email_condition *c)
{
	uint32_t folder = 0;

	if (c->is_negated)
		return 0;
	if (c->test == FILTER_IN_MAILBOX)
		return email_search_folder(s, c->mailboxes);
	for (c = c->test == FILTER_ALL_OF ? c->operands : NULL; c != NULL && folder == 0; c = c->next)
		folder = find_required_folder(s, c);
	return folder;
}

/* With IS_LISTED, which is indexed by thread, only the first match of each thread is listed. */
static void list_by_arrival(struct email_search *s, bool is_ascending, bool *is_listed, email_result_fn *needs_more,
                            void *arg)
{
	const bool may_stop = needs_more != NULL && s->pass <= GROWING_PASSES;
	size_t max_lacking = SIZE_MAX;
	const size_t total = s->collapses_threads == (is_listed != NULL) ? email_search_known_total(s) : SIZE_MAX;
	const uint32_t folder = find_required_folder(s, s->filter);
	const bool do_all_match = folder != 0 && s->filter->test == FILTER_IN_MAILBOX;
	struct ledger_walk walk;

	ledger_by_arrival(s->ledger, folder, is_ascending, &walk);
	for (size_t i = 0; s->results.count < total && s->lacking < max_lacking; i++) {
		const uint32_t email = ledger_next_email(&walk);
		const uint32_t thread = is_listed != NULL ? ledger_email(s->ledger, email)->thread : 0;

		if (email == 0)
			return;
		if (may_stop && s->lacking > 0 && max_lacking == SIZE_MAX)
			max_lacking = estimate_missing_facts(s, i);
		if ((is_listed != NULL && is_listed[thread]) ||
		    (!do_all_match && email_match(s, email) != FILTER_PASSES))
			continue;
		if (is_listed != NULL)
			is_listed[thread] = true;
		number_list_add(&s->results, email);
		if (needs_more != NULL && !needs_more(arg, email))
			return;
	}
}

static void list_in_order(struct email_search *s, const struct ledger_list *list, email_result_fn *needs_more,
                          void *arg)
{
	bool *is_listed = new_thread_marks(s);

	s->results.count = 0;
	for (size_t i = 0; i < list->count; i++) {
		const struct ledger_listed e = list->at[i];

		if (is_listed != NULL && is_listed[e.thread])
			continue;
		if (is_listed != NULL)
			is_listed[e.thread] = true;
		number_list_add(&s->results, e.email);
		if (needs_more != NULL && !needs_more(arg, e.email))
			return;
	}
}

void email_search_list(struct email_search *s, email_result_fn *needs_more, void *arg)
{
	struct ledger_list unkept = { 0 }, *list;
	bool is_ascending;

	if (email_search_is_by_arrival(s, &is_ascending)) {
		list_by_arrival(s, is_ascending, new_thread_marks(s), needs_more, arg);
		return;
	}
	list = email_order_find(s);
	if (list == NULL)
		list = &unkept;
	if (!email_order_update(s, list)) {
		list_by_arrival(s, false, NULL, NULL, NULL);
		if (s->lacking == 0)
			email_sort(s);
		if (s->lacking == 0)
			email_order_keep(s, list);
	}
	if (s->lacking == 0)
		list_in_order(s, list, needs_more, arg);
	free(unkept.at);
}
