/* email_search.h - what Email/query, Email/queryChanges and SearchSnippet/get share.
 *
 * A result is computed in one *pass* over the open ledger, so it is exact for the ledger's state. Whatever depends on
 * the content of a message is a *fact*: a text matches, there is an attachment, the value to sort by. Facts never
 * change, so they can be looked up while the ledger is closed. A pass that lacks facts notes them and is repeated.
 *
 * Functions that return false or NULL have failed the call. */
#ifndef ROOST_BACKEND_JMAP_SEARCH_EMAIL_SEARCH_H
#define ROOST_BACKEND_JMAP_SEARCH_EMAIL_SEARCH_H

#include "jmap_call.h"
#include "jmap_query.h"
#include "number_list.h"
#include "query.h"

#define EMAIL_FILTER_MAX_TERMS 128 /* words and phrases */
#define EMAIL_FILTER_MAX_SEARCHES 24
#define EMAIL_FILTER_MAX_TESTS 256   /* properties other than texts; each is tested for every email */
#define EMAIL_SEARCH_MAX_KEYWORDS 64 /* in the filter and the sort; each has tables as large as the ledger's */

enum email_fact {
	FACT_FROM, /* the values to sort by */
	FACT_TO,
	FACT_SUBJECT,
	FACT_SENT,
	SORT_FACTS,
	FACT_ATTACHMENT = SORT_FACTS,
	FACT_FIRST_SEARCH,
	EMAIL_FACTS = FACT_FIRST_SEARCH + EMAIL_FILTER_MAX_SEARCHES,
};

/* Each comment names the members of struct email_condition that the test uses. */
enum email_test {
	FILTER_ALL_OF, /* OPERANDS */
	FILTER_ANY_OF,
	FILTER_IN_MAILBOX,       /* MAILBOXES is an id */
	FILTER_IN_OTHER_MAILBOX, /* MAILBOXES is an array of ids */
	FILTER_BEFORE,           /* NUMBER */
	FILTER_SMALLER,
	FILTER_HAS_KEYWORD, /* KEYWORD */
	FILTER_ALL_IN_THREAD,
	FILTER_SOME_IN_THREAD,
	FILTER_HAS_ATTACHMENT, /* FACT */
	FILTER_HAS_TEXT,       /* KEY and FACT */
};

struct email_condition {
	enum email_test test;
	bool is_negated;
	struct email_condition *next, *operands;
	json_t *mailboxes;
	int64_t number;
	struct bytes keyword; /* in lower case */
	struct search_key *key;
	unsigned fact;

	/* Verdicts by index in the ledger, which are valid during the pass PASS. */
	unsigned pass;
	uint8_t *of_folder, *of_keywords, *of_thread;
};

struct email_comparator {
	enum { ORDER_BY_ARRIVAL, ORDER_BY_SIZE, ORDER_BY_FACT, ORDER_BY_CONDITION } by;
	bool is_ascending;
	unsigned fact;
	struct email_condition condition;
};

struct email_facts {
	uint32_t known, are_true; /* a bit for each fact */
};

struct email_sort_value {
	const struct column *column;
	uint32_t row;
};

struct email_search {
	struct call *call;
	struct jmap_query query;
	struct email_condition *filter;
	struct email_comparator sort[JMAP_MAX_COMPARATORS]; /* as many as the query has */
	bool collapses_threads;
	size_t page_end;   /* how many results are needed; 0: not known */
	bool is_mutable;   /* the filter or the sort depends on mailboxes or keywords */
	bool uses_threads; /* it depends on the keywords of other emails */

	const struct search_key *searches[EMAIL_FILTER_MAX_SEARCHES];
	unsigned search_count, term_count, test_count, keyword_count;

	/* By the index of the email; owned. The columns are held by the call's arena. */
	struct email_facts *facts;
	struct email_sort_value *values[SORT_FACTS];
	size_t fact_count;
	uint64_t numbering;           /* of the ledger, for those indexes */
	struct email_lookup *lookups; /* which have supplied the facts; in the call's arena */

	/* The current pass. */
	unsigned pass; /* from 1 */
	struct ledger *ledger;
	struct arena arena;
	struct number_list results;             /* emails */
	struct number_list wanted[EMAIL_FACTS]; /* the emails that lack each fact */
	size_t lacking;                         /* their sum */
};

/* ---- email_search.c ---- */

/* Respond from s->ledger, unless facts turn out to be lacking. */
typedef bool email_pass_fn(struct email_search *s);
/* Read the filter, the sort and collapseThreads, and run passes until one lacks nothing. S has its call and its query,
 * and is otherwise zeroed. */
bool email_search_run(struct email_search *s, email_pass_fn *run_pass);
/* The error of an abandoned call. If the daemon is stopping, it makes the frontend send the call to the next master. */
extern const struct mail_error email_search_cancelled;
/* Fail the call with that if it is abandoned. */
bool email_search_is_wanted(struct call *c);
/* Whether the results are ordered by arrival alone, and so can be listed without looking at all emails. */
bool email_search_is_by_arrival(const struct email_search *s, bool *is_ascending_r);
/* The number of results, if the ledger has counted them; otherwise SIZE_MAX. */
size_t email_search_known_total(struct email_search *s);
/* EMAIL has been added to the results. Returns whether later ones are needed. */
typedef bool email_result_fn(void *arg, uint32_t email);
/* Fill s->results: with all, or at least until NEEDS_MORE, which may be NULL, returns false. */
void email_search_list(struct email_search *s, email_result_fn *needs_more, void *arg);

/* ---- email_filter.c ---- */

/* Set s->filter from the query. Text conditions are joined into as few searches as possible. */
bool email_filter_read(struct email_search *s);
/* Make TO a test for the keyword GIVEN. NAME is the argument that has it. */
bool email_keyword_read(struct email_search *s, const char *name, const json_t *given, enum email_test test,
                        struct email_condition *to);

/* ---- email_match.c ---- */

enum email_verdict { FILTER_UNDECIDED, FILTER_FAILS, FILTER_PASSES };
/* Test EMAIL against the filter. If it is undecided, the facts that it lacks are noted. */
enum email_verdict email_match(struct email_search *s, uint32_t email);
/* Test it against a condition that needs no facts. */
bool email_meets(struct email_search *s, struct email_condition *c, uint32_t email);
/* The index of the folder whose id is ID, or 0. */
uint32_t email_search_folder(const struct email_search *s, const json_t *id);

/* ---- email_sort.c ---- */

bool email_sort_read(struct email_search *s);
/* Sort s->results, of which equal ones keep their order; or note the facts that they lack. */
void email_sort(struct email_search *s);
/* Whether the facts by which EMAIL is sorted are known. If not, they are noted. */
bool email_sort_has_facts(struct email_search *s, uint32_t email);
/* The order of two emails that have those facts. Of equal ones, the newer is first. */
int email_sort_compare(struct email_search *s, uint32_t a, uint32_t b);

/* ---- email_order.c ---- */

/* The list for the filter and the sort of S, without collapsed threads. NULL: such results are not kept. */
struct ledger_list *email_order_find(struct email_search *s);
/* Bring LIST up to date, or note the facts that this needs. False: it has to be made again; the call has not failed. */
bool email_order_update(struct email_search *s, struct ledger_list *list);
/* Replace LIST by the sorted s->results. */
void email_order_keep(struct email_search *s, struct ledger_list *list);

/* ---- email_facts.c ---- */

/* Never NULL. */
const struct email_facts *email_facts_of(const struct email_search *s, uint32_t email);
/* Note that EMAIL lacks FACTS, which has a bit for each. */
void email_facts_want(struct email_search *s, uint32_t email, uint32_t facts);
/* Look up the facts that the pass has noted. This ends the pass. */
bool email_facts_fetch(struct email_search *s);

/* ---- email_lookup.c ---- */

/* One fact for some messages of one mailbox. */
struct email_lookup {
	struct email_lookup *next;
	unsigned fact;
	struct query_mailbox mailbox;
	struct bytes folder_id;
	uint32_t *uids; /* ascending */
	size_t count;

	/* For each UID: 0 or 1, or a row of COLUMN. It means nothing if the message has been expunged. */
	uint32_t *values;
	struct column *column;
};
/* It needs no ledger. */
bool email_lookup_run(struct email_search *s, struct email_lookup *l);

/* ---- the handlers ---- */

bool jmap_email_query(struct call *c);
bool jmap_email_query_changes(struct call *c);
bool jmap_search_snippet_get(struct call *c);

#endif
