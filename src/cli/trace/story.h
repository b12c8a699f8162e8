/* story.h - what `roost trace` learns from the hosts, for the files that make it up. */
#ifndef ROOST_VERBS_TRACE_STORY_H
#define ROOST_VERBS_TRACE_STORY_H

#include <pthread.h>

#include "admin_link.h"
#include "map.h"
#include "trace_line.h"

#define EXIT_TRACE_INCOMPLETE 3

struct story_host {
	const struct cluster_node *node;
	enum { HOST_ANSWERED, HOST_FAILED, HOST_TOO_OLD } state;
	struct fault why;           /* HOST_FAILED */
	uint64_t oldest_us;         /* 0: its record is empty */
	uint64_t lost;              /* lines since its last write */
	uint64_t gap_lines, gap_us; /* those before, and the end of the last gap */
	bool is_cut;
	bool is_limited;       /* its version finds only the exact envelope sender, and the search is for more */
	bool records_subjects; /* now; older events may differ */

	/* For the search: */
	const struct story *story;
	enum { STORY_UNKNOWN, STORY_HTTP, STORY_LEGACY } protocol;
	struct admin_link link;
	struct client_stream *stream; /* of STORY_LEGACY */
	struct bytes terms;           /* of this round, as its version understands them */
	struct buffer answer;
	pthread_t thread;
	bool has_thread;
};

struct story_event {
	struct trace_line line;
	const struct story_host *host;
	size_t order;          /* of its arrival here */
	bool is_told;          /* it is about what was asked for */
	uint64_t uid, old_uid; /* of this message, also where the line has sets */
};

/* Where the message is, or was. */
struct story_place {
	struct bytes mailbox;
	uint64_t uidvalidity, uid, since_us;
	bool is_expunged, is_mailbox_gone;
};

struct story {
	const struct config *config;
	struct arena arena; /* holds the arrays, and all that they point to */
	struct story_host *hosts;
	struct story_event *events; /* by time */
	struct story_place *places;
	size_t host_count, event_count, event_cap, place_count, place_cap;
	struct map names, lines; /* sets: the message's ids, and the lines that are known */
	struct buffer terms;     /* for the next round, one on each line */
	size_t term_count;       /* of all rounds */
	bool is_of_mailbox;      /* or of a user or sender: the events are listed, and no message is followed */
	bool is_of_recording;
	bool is_of_frontends; /* the members are not asked */
	uint64_t timeout_ms;  /* for each response by HTTP; 0: the usual one */
	/* Only events that match these are wanted, unless they are empty. The addresses are folded (trace_sender.h). */
	struct bytes user, sender, recipient, subject;
	bool has_folded_terms;     /* in the next round */
	struct buffer older_terms; /* replace those at a host that does not know them */
	bool is_cut;               /* not everything was followed */
};

/* story_hosts.c. Ask the hosts of the cluster C, which is lent until story_fini(), and follow what they report. */
void story_collect(struct story *s, const struct cluster *c);
/* Whether all of them have answered. */
bool story_has_all_hosts(const struct story *s);
/* Whether one of them has answered only a part of the search. */
bool story_has_limited_host(const struct story *s);
/* Whether one of those that have answered records subjects. */
bool story_has_subjects(const struct story *s);
void story_fini(struct story *s);
/* Send the terms concurrently to all hosts that have not failed, and add the events that are new. */
void story_ask(struct story *s);

/* story_http.c and story_legacy.c. Each blocks, and returns false with h->why. A search sends the terms, appends the
 * lines that were found to h->answer, and sets the host's other results. */
bool story_choose_protocol(struct story_host *h);
bool story_search_http(struct story_host *h);
bool story_search_legacy(struct story_host *h);

/* story_follow.c. What to begin with: a Message-ID or another id, or the internal name of a mailbox. */
void story_add_name(struct story *s, struct bytes name);
void story_add_mailbox(struct story *s, struct bytes mailbox);
/* The events that match USER, SENDER and a part of their SUBJECT. All but one may be empty. They are borrowed until
 * story_fini(). SENDER is an address or a domain. */
void story_add_search(struct story *s, struct bytes user, struct bytes sender, struct bytes recipient,
                      struct bytes subject);
/* The frontends' decisions about mail whose author is SENDER. Returns its folded form, which belongs to S. */
struct bytes story_add_judged(struct story *s, struct bytes sender);
/* The recorded commands of the account with this id. */
void story_add_recording(struct story *s, struct bytes account);
/* Ask until nothing new turns up. */
void story_follow(struct story *s);

/* story_mta.c. Postfix's events have only what their lines contain. Complete each from the others of its queue id, and
 * hide those that add nothing. */
void story_join_mta_events(struct story *s);

/* story_select.c. After the first round of a search, ask for the other events of the messages that it has found. */
void story_add_found_messages(struct story *s);
/* Give each event the author and subject that another event of its delivery has. */
void story_share_header_fields(struct story *s);
/* Remove the events that do not match the search. */
void story_keep_wanted_events(struct story *s);

/* story_verdicts.c */
void story_hide_repeated_decisions(struct story *s);

/* story_advice.c. Append the next step after a decision against a message, if there is one. */
void story_write_advice(const struct story *s, struct buffer *to);

/* story_print.c */
void story_write_text(const struct story *s, struct buffer *to);
void story_write_json(const struct story *s, struct buffer *to);
/* The JSON arrays that it has as `events` and `hosts`. */
void story_write_json_events(const struct story *s, struct buffer *to);
void story_write_json_hosts(const struct story *s, struct buffer *to);

#endif
