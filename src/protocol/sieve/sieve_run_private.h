/* sieve_run_private.h - the state of a run, and what its commands share.
 *
 * The first error sticks. From then on sieve_spend() says false, which ends every loop, and strings may be empty; so a
 * command need not check each call. */
#ifndef ROOST_SIEVE_RUN_PRIVATE_H
#define ROOST_SIEVE_RUN_PRIVATE_H

#include "map.h"
#include "sieve_script_private.h"
#include "words.h"

#define SIEVE_CAPTURES 10
#define SIEVE_VALUE_MAX 65536 /* bytes of a variable, unless a constant is longer */
#define SIEVE_HOST_STEPS 200  /* of a question to the host */

struct sieve_field {
	struct bytes name, body;     /* as they stand, in one piece of memory */
	struct bytes text;           /* p NULL: not decoded yet */
	struct sieve_list addresses; /* at NULL: not parsed yet */
	bool is_added;               /* by addheader */
};

struct sieve_header {
	struct sieve_field *fields;
	size_t count, cap;
	bool is_indexed;
};

/* Parts stand in an array, each before those within it. The message is the first. */
struct sieve_part {
	const struct mime_part *mime;
	size_t end; /* the index behind the last part within it */
	struct sieve_header header;
	struct bytes content, text; /* p NULL: not decoded yet */
};

/* What each script has for itself, an included one too. */
struct sieve_frame {
	const struct sieve_script *script;
	struct sieve_frame *outer;
	struct bytes name; /* of an included one, with its location */
	unsigned depth;
	sieve_extensions_t enabled;
	struct map variables; /* name in lower case -> struct bytes */
	struct bytes captures[SIEVE_CAPTURES];
};

struct sieve_state {
	const struct sieve_input *in;
	struct arena *arena;
	struct fault *why;
	enum sieve_outcome outcome;
	uint64_t steps; /* that are left */
	size_t memory;  /* bytes that are left */
	unsigned line;

	enum { FLOW_ON, FLOW_BREAK, FLOW_RETURN, FLOW_STOP } flow;
	const struct sieve_node *ended_loop; /* of FLOW_BREAK */
	struct sieve_frame *frame;
	size_t longest_constant;       /* that was given to set */
	struct map globals;            /* as a frame's variables */
	struct map included, notified; /* sets */
	struct map lists;              /* name -> struct sieve_members */
	struct map texts;              /* a struct bytes of the body -> its searches (sieve_match.c) */
	size_t index_bytes;            /* that their indexes take */
	struct sieve_regex_memory *regex_memory;
	struct sieve_old_notice *old_notices; /* of the draft "notify", the newest first */

	struct sieve_header header;
	bool is_edited;
	bool reads_recipient;
	size_t size;              /* of the message as it is edited */
	struct sieve_part *parts; /* NULL: not parsed yet */
	size_t part;              /* where foreverypart stands */
	struct bytes flags;

	bool is_keep_cancelled, has_vacation; /* by the present one of sieve_run()'s scripts */
	bool has_discard, ignores_discard;    /* likewise */
	bool has_any_vacation;                /* by any script so far that is not muted */
	bool is_closing, retains_keep;        /* the closing script runs; one of its redirects has meant keep */
	struct sieve_action *actions;
	size_t action_count, action_cap;
	size_t earlier_actions; /* how many are of the scripts before the present one */
	size_t count_of[SIEVE_LOG + 1], earlier_count_of[SIEVE_LOG + 1];
	size_t flags_order; /* the last one that an action was given */
	size_t script;      /* the index of the present one */
	struct sieve_memory *memories;
	size_t memory_count, memory_cap;
};

/* sieve_run.c: end the run. They return false. */
bool sieve_fail(struct sieve_state *r, enum fault_kind kind, const char *fmt, ...)
	__attribute__((format(printf, 3, 4)));
bool sieve_fail_for_steps(struct sieve_state *r);

static inline bool sieve_is_ok(const struct sieve_state *r)
{
	return r->outcome == SIEVE_DONE;
}

/* Count one step and MORE. False: the run is over. */
static inline bool sieve_spend(struct sieve_state *r, uint64_t more)
{
	if (more >= r->steps)
		return sieve_fail_for_steps(r);
	r->steps -= more + 1;
	return true;
}

/* Count SIZE bytes of memory, and the steps to fill them. False: the run is over. */
bool sieve_reserve(struct sieve_state *r, size_t size);
/* A copy in the run's arena, counted; p is not NULL. sieve_settle() frees B. */
struct bytes sieve_copy(struct sieve_state *r, struct bytes text);
struct bytes sieve_settle(struct sieve_state *r, struct buffer *b);

/* sieve_control.c */
void sieve_run_script(struct sieve_state *r, const struct sieve_script *s, struct bytes name);
void sieve_run_block(struct sieve_state *r, const struct sieve_node *first);

/* sieve_variables.c: the value of A, with variables put in and its type checked. Empty if A is NULL. */
struct sieve_list sieve_strings(struct sieve_state *r, const struct sieve_argument *a);
struct bytes sieve_string(struct sieve_state *r, const struct sieve_argument *a);
struct bytes sieve_tag_string(struct sieve_state *r, const struct sieve_node *n, enum sieve_tag tag);
/* Where the value of NAME is kept. */
struct bytes *sieve_variable(struct sieve_state *r, struct bytes name);
/* Set the variable that N names first to VALUE, with N's modifiers. */
bool sieve_assign(struct sieve_state *r, const struct sieve_node *n, struct bytes value);

/* sieve_match.c: a test offers its values one by one. They live as long as the run. */
struct sieve_match {
	struct sieve_state *run;
	const struct sieve_node *node;
	struct sieve_list keys;
	const struct sieve_regex **regexes;
	size_t count;
	bool is_found;
	bool has_lasting_values; /* they stay in place and unchanged until the run ends */
};
struct sieve_match sieve_match_begin(struct sieve_state *r, const struct sieve_node *n);
/* True: no further value is needed. */
bool sieve_match_offer(struct sieve_match *m, struct bytes value);
/* The truth of the test. */
bool sieve_match_end(struct sieve_match *m);
/* All three for one VALUE, which :count counts unless it is empty. */
bool sieve_match_one(struct sieve_state *r, const struct sieve_node *n, struct bytes value);
/* Frees the indexes when the run ends. */
void sieve_match_forget_texts(struct sieve_state *r);

/* sieve_regex.c: CAPTURES may be NULL. */
bool sieve_regex_match(struct sieve_state *r, const struct sieve_regex *x, struct bytes value,
                       struct bytes captures[SIEVE_CAPTURES]);

/* sieve_header.c: that of PART; 0 is the message's, as it is edited. */
struct sieve_header *sieve_header_of(struct sieve_state *r, size_t part);
bool sieve_header_insert(struct sieve_state *r, struct sieve_header *h, size_t at, struct sieve_field f);
/* The next field NAME behind AFTER (NULL: the first), or NULL. */
struct sieve_field *sieve_field_next(struct sieve_state *r, struct sieve_header *h, struct bytes name,
                                     struct sieve_field *after);
/* The field among NAMES that N's :index and :last choose; without them the first. Or NULL. */
struct sieve_field *sieve_field_chosen(struct sieve_state *r, struct sieve_header *h, struct sieve_list names,
                                       const struct sieve_node *n);
/* Unfolded, decoded and trimmed. */
struct bytes sieve_field_text(struct sieve_state *r, struct sieve_field *f);
/* The same of the message's first field NAME; p NULL: it has none. */
struct bytes sieve_first_text(struct sieve_state *r, struct bytes name);
struct sieve_list sieve_field_addresses(struct sieve_state *r, struct sieve_field *f);
typedef bool sieve_omit_fn(const struct sieve_state *r, struct bytes name);
/* Append the message's header without the fields that OMITS (may be NULL) selects, and the empty line. */
void sieve_header_write(struct sieve_state *r, struct buffer *to, sieve_omit_fn *omits);

/* sieve_parts.c: the index behind the last part within PART; 0: the run is over. */
size_t sieve_parts_end(struct sieve_state *r, size_t part);
/* The text of the first part that is text; empty: there is none. */
struct bytes sieve_first_part_text(struct sieve_state *r);

/* sieve_flags.c: those of N's :flags, or OTHERWISE. */
struct bytes sieve_flags_of(struct sieve_state *r, const struct sieve_node *n, struct bytes otherwise);

static inline bool sieve_is_muted(const struct sieve_state *r)
{
	return (r->in->muted_scripts >> r->script & 1) != 0;
}

/* sieve_actions.c: ACTION borrows nothing from a script. */
bool sieve_act(struct sieve_state *r, struct sieve_action action);
bool sieve_keep(struct sieve_state *r, struct bytes flags);
bool sieve_log(struct sieve_state *r, struct bytes text);
/* Add the reply or notification, and the copy that N's :fcc asks for. */
bool sieve_act_with_copy(struct sieve_state *r, const struct sieve_node *n, struct sieve_action action);

/* sieve_questions.c: the members of the list NAME. It is an error if there is none. */
struct sieve_members sieve_list_members(struct sieve_state *r, struct bytes name);
/* A memory whose key is the hash of PIECES. */
struct sieve_memory sieve_memory_of(struct sieve_state *r, const struct bytes *pieces, size_t count);
/* Ask the host, and set M's was_known. */
bool sieve_recall(struct sieve_state *r, struct sieve_memory *m);
void sieve_remember(struct sieve_state *r, const struct sieve_memory *m);

/* sieve_compose.c: append TEXT as UTF-8 whose only control characters are tabs and LINE_END. */
void sieve_write_clean(struct buffer *to, struct bytes text, const char *line_end);
/* Append an unstructured field, folded and encoded as needed. */
void sieve_write_field(struct buffer *to, struct bytes name, struct bytes value);
/* Append Message-ID, Date, From (empty: the user), Subject and MIME-Version of a new message. */
void sieve_write_origin(struct sieve_state *r, struct buffer *to, struct bytes from, struct bytes subject);
/* Whether the host lets the user send mail from ADDRESS, which is valid. */
bool sieve_may_send_from(struct sieve_state *r, struct bytes address);
/* Append the Content fields, the empty line and the body: of plain TEXT, or of a MIME ENTITY. */
void sieve_write_text(struct buffer *to, struct bytes text);
void sieve_write_entity(struct sieve_state *r, struct buffer *to, struct bytes entity);

/* sieve_notify.c: at the end of a script, add the notifications of the draft that denotify has not cancelled. */
void sieve_add_old_notices(struct sieve_state *r);

/* sieve_reject.c: give REJECTION a notice if an LMTP reply cannot carry its reason. */
void sieve_add_notice(struct sieve_state *r, struct sieve_action *rejection);

/* sieve_result.c: append TEXT in quotes, in one line. */
void sieve_write_quoted(struct buffer *to, struct bytes text);

/* sieve_vacation.c: whether the message has an Auto-Submitted field other than "no" (RFC 3834). */
bool sieve_is_auto_submitted(struct sieve_state *r);

#endif
