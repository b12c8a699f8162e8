/* search_answer.h - the results of SEARCH and SORT as "* SEARCH", "* SORT" or "* ESEARCH" (RFC 4731, 5267, 9394), told
 * as fast as the client takes them. */
#ifndef ROOST_BACKEND_IMAP_SEARCH_ANSWER_H
#define ROOST_BACKEND_IMAP_SEARCH_ANSWER_H

#include "search_command.h"

struct search_answer {        /* zeroed at first; may be begun again when all was told */
	struct bytes mailbox; /* ESEARCH: what is told of it beside the tag, as the client knows it; set before, else
	                         empty; lent */
	const struct query_result *result;      /* lent, as is the next */
	const struct selected *selected;        /* the mailbox that was searched */
	size_t at, end;                         /* the hits that are still to be sent */
	size_t score_from, score_at, score_end; /* the hits whose scores are sent, and the next one */
	bool in_scores;
	struct buffer line; /* freed with the command */
	bool has_begun;
};

/* Begin the response with the result of SEARCH. It starts with "* " and WORD, unless the command has RETURN. */
void search_answer_begin(struct session *s, struct command *cmd, struct search_answer *a,
                         const struct search_command *search, const char *word);
/* CMD_WANT_OUTPUT, or the answer is set. */
enum cmd_step search_answer_tell(struct session *s, struct command *cmd, struct search_answer *a);

/* The state of SEARCH and SORT, which have one response. */
struct single_search {
	struct search_command search;
	struct search_answer answer;
};

/* The last step of a command whose state is a struct single_search. It sends the response that has been begun. */
enum cmd_step search_answer_finish(struct session *s, struct command *cmd);

/* Keep what SAVE keeps of what was FOUND in the selected mailbox, as "$" (RFC 5182). */
void search_answer_save(struct session *s, const struct command *cmd, const struct query_result *found);

#endif
