/* message_facts.h - the facts about a message from which its fate is decided (mail_verdict.h). The filter sends them to
 * its frontend, and leaves those that backends need in the header (docs/internals/formats.md). Pure. */
#ifndef ROOST_VERDICT_MESSAGE_FACTS_H
#define ROOST_VERDICT_MESSAGE_FACTS_H

#include "arena.h"

#define FILTER_FACTS_FIELD "X-Roost-Filter"

/* The names of these are in the trace, and in the filter's requests. */
enum mail_reason {
	WHY_NONE,
	/* The findings of the spam filter. */
	WHY_SCORE,
	WHY_POLICY,
	WHY_OWN_DOMAIN,
	WHY_MALFORMED,
	WHY_MARKED, /* by a filter that has given no reason */
	/* The rules. */
	WHY_ALLOWED,
	WHY_ADMITTED,
	WHY_BLOCKED,
	WHY_ATTACHMENT,
	WHY_VIRUS,
	MAIL_REASONS,
};
const char *mail_reason_name(enum mail_reason reason);
/* WHY_NONE unless NAME is that of a finding. */
enum mail_reason mail_finding_of(struct bytes name);

/* All texts are borrowed, and may be empty. */
struct message_facts {
	struct bytes author;   /* the only address in From */
	struct bytes claimed;  /* the envelope's sender and all addresses in From, each followed by a line feed */
	struct bytes verified; /* the author, if SPF or DKIM vouches for the message */
	struct bytes client;   /* the address of the sending host, if that may vouch for the author */
	enum mail_reason finding;
	bool is_clear_spam;      /* the filter would refuse it */
	struct bytes extensions; /* of its attachments, as for attachment_kind_find() */
	struct bytes virus;
};

/* Set AUTHOR and CLAIMED, in A, from the envelope's SENDER and the body of the field From. */
void message_facts_set_senders(struct message_facts *facts, struct bytes sender, struct bytes from, struct arena *a);
/* Read the body of a FILTER_FACTS_FIELD, such as "client=192.0.2.7; finding=score; extensions=pdf zip". */
void message_facts_read_field(struct message_facts *facts, struct bytes field);

#endif
