/* email_query.c - Email/query (RFC 8621 section 4.4). Its queryState is the state of all emails. */
#include "email_search.h"
#include "type_private.h"

struct query_page {
	const struct email_search *search;
	uint32_t anchor; /* 0: there is none, or no such email */
	int64_t end;     /* the number of results that are needed */
};

/* email_result_fn. */
static bool page_needs_more(void *arg, uint32_t email)
{
	struct query_page *p = arg;
	const struct jmap_query *q = &p->search->query;
	const int64_t count = (int64_t)p->search->results.count;

	if (email == p->anchor) {
		const int64_t first = count - 1 + q->anchor_offset;

		p->end = (first < 0 ? 0 : first) + (int64_t)q->limit;
	}
	return count < p->end;
}

static bool respond_with_page(struct email_search *s, uint32_t anchor, size_t total)
{
	const struct number_list *results = &s->results;
	struct jmap_query_error e;
	struct jmap_window window;
	size_t anchor_index = 0;
	json_t *ids;

	while (anchor_index < results->count && results->at[anchor_index] != anchor)
		anchor_index++;
	if (!jmap_query_window(&s->query, results->count, anchor_index, &window, &e))
		return call_fail(s->call, e.type, "%s", e.text);
	ids = json_array();
	for (size_t i = 0; i < window.count; i++) {
		const uint32_t email = results->at[window.position + i];

		(void)json_array_append_new(ids, json_string(ledger_email(s->ledger, email)->id));
		if (i < JMAP_MAX_GET)
			ledger_expect_email(s->ledger, email);
	}
	return call_respond(s->call, NULL,
	                    jmap_query_response(&s->query, jmap_state(s->call, LEDGER_EMAIL), true, window.position,
	                                        ids, total == SIZE_MAX ? results->count : total));
}

/* email_pass_fn. */
static bool run_query_pass(struct email_search *s)
{
	const struct jmap_query *q = &s->query;
	const size_t total = email_search_known_total(s);
	const bool has_anchor = q->anchor.p != NULL;
	const bool needs_all = (q->wants_total && total == SIZE_MAX) || (!has_anchor && q->position < 0);
	struct query_page page = { s, 0, has_anchor ? INT64_MAX : q->position + (int64_t)q->limit };

	s->page_end = has_anchor || needs_all ? 0 : (size_t)page.end;
	if (has_anchor)
		page.anchor = ledger_find_email(s->ledger, jmap_resolve_id(s->call, q->anchor));
	if (!has_anchor || page.anchor != 0)
		email_search_list(s, needs_all ? NULL : page_needs_more, &page);
	return s->lacking > 0 || respond_with_page(s, page.anchor, total);
}

bool jmap_email_query(struct call *c)
{
	struct email_search s = { .call = c };

	return type_read_query(c, "collapseThreads", &s.query) && email_search_run(&s, run_query_pass);
}
