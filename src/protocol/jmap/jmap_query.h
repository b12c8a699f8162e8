/* jmap_query.h - what every /query and /queryChanges has in common (RFC 8620 sections 5.5 and 5.6). Pure. */
#ifndef ROOST_PROTOCOL_JMAP_QUERY_H
#define ROOST_PROTOCOL_JMAP_QUERY_H

#include "jmap_json.h"

/* The standard arguments apart from accountId, separated by spaces. */
#define JMAP_QUERY_ARGUMENTS "filter sort position anchor anchorOffset limit calculateTotal"
#define JMAP_QUERY_CHANGES_ARGUMENTS "filter sort sinceQueryState maxChanges upToId calculateTotal"

#define JMAP_MAX_COMPARATORS 16

/* A method error. */
struct jmap_query_error {
	const char *type; /* static */
	char text[200];
};

/* ---- filters ---- */

enum jmap_operator { JMAP_CONDITION, JMAP_AND, JMAP_OR, JMAP_NOT };

/* Check the operators of FILTER, which may be NULL or null, and its number of nodes. The content of its conditions is
 * the caller's business. The functions below need a filter that has passed. */
bool jmap_filter_check(json_t *filter, struct jmap_query_error *e);
/* The kind of NODE. The operands of an operator are in its array "conditions". */
enum jmap_operator jmap_filter_operator(const json_t *node);

typedef bool jmap_condition_fn(void *arg, json_t *condition);
/* Call VISIT for each FilterCondition, until it returns false. Returns whether it never did. */
bool jmap_filter_each(json_t *filter, jmap_condition_fn *visit, void *arg);
/* Evaluate FILTER, with TEST for its conditions. NULL and null match. */
bool jmap_filter_matches(json_t *filter, jmap_condition_fn *test, void *arg);

/* ---- sorting ---- */

/* The Session lists only the first, because emails cannot be sorted by the others. */
enum jmap_collation { JMAP_UNICODE_CASEMAP, JMAP_ASCII_CASEMAP, JMAP_OCTET, JMAP_COLLATIONS };
extern const char *const jmap_collation_names[JMAP_COLLATIONS];

/* Append a form of TEXT that bytes_compare() orders as COLLATION does. */
void jmap_collation_key(enum jmap_collation collation, struct bytes text, struct buffer *to);

struct jmap_comparator {
	struct bytes property; /* the caller rejects an unknown one with unsupportedSort */
	bool is_ascending;
	enum jmap_collation collation; /* by default i;unicode-casemap */
	json_t *given;                 /* for further members, such as "keyword" */
};

/* ---- arguments and responses ---- */

/* It borrows from the arguments. A string that was not given has p NULL. */
struct jmap_query {
	json_t *filter; /* checked; NULL: none */
	struct jmap_comparator sort[JMAP_MAX_COMPARATORS];
	size_t sort_count;
	bool wants_total;

	/* Of /query. */
	int64_t position, anchor_offset;
	struct bytes anchor;
	size_t limit;       /* at most JMAP_MAX_QUERY_IDS */
	bool is_limit_ours; /* the client gave none, or a higher one */

	/* Of /queryChanges. */
	struct bytes since, up_to;
	int64_t max_changes; /* JMAP_MAX_INT if there is no limit */
};

/* Read the standard arguments of /query or of /queryChanges. Others are ignored. */
bool jmap_query_read(json_t *arguments, struct jmap_query *q_r, struct jmap_query_error *e);
bool jmap_query_read_changes(json_t *arguments, struct jmap_query *q_r, struct jmap_query_error *e);

/* The part of the results that a /query returns. If COUNT is 0, POSITION may be beyond them. */
struct jmap_window {
	size_t position, count;
};
/* ANCHOR_INDEX is the index of Q's anchor among the TOTAL results, or at least TOTAL if it is not among them, which
 * is the error anchorNotFound. It is ignored if Q has no anchor. */
bool jmap_query_window(const struct jmap_query *q, size_t total, size_t anchor_index, struct jmap_window *window_r,
                       struct jmap_query_error *e);

/* The new arguments of a response, without accountId. The JSON values are given. IDS are those of the window. */
json_t *jmap_query_response(const struct jmap_query *q, json_t *state, bool can_calculate_changes, size_t position,
                            json_t *ids, size_t total);
/* ADDED has AddedItems in the order of their indexes. NULL with tooManyChanges. */
json_t *jmap_query_changes_response(const struct jmap_query *q, json_t *state, json_t *removed, json_t *added,
                                    size_t total, struct jmap_query_error *e);

#endif
