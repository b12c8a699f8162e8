/* fe_imap_link.h - a session's connection to one server's master, which acts for the user. Private to frontend/imap/.
 *
 * A link begins in imap_link_get() and ends in one of two ways, of which the session hears in fe_imap_lost.c and
 * nowhere else: it is lost (fe_imap_link_lost()), or the session drops it (imap_link_drop()). */
#ifndef ROOST_FRONTEND_IMAP_FE_IMAP_LINK_H
#define ROOST_FRONTEND_IMAP_FE_IMAP_LINK_H

#include "buffer.h"
#include "fe_link.h"
#include "imap_login.h"
#include "imap_reader.h"
#include "imap_response.h"
#include "list.h"

struct fe_imap;

struct imap_link {
	struct fe_link base;
	struct fe_imap *session; /* NULL once it has ended */
	struct list in_session;
	uint64_t epoch;           /* of the server when it was dialled */
	struct imap_login *login; /* owned; NULL once it is ready */
	bool is_again; /* the session lost its server: it counts in the shard's dialled_again until it is logged in */

	/* What comes. */
	struct imap_reader reader;
	bool is_last_segment;  /* the segment at hand began with the awaited tag */
	struct buffer collect; /* a response to an operation's command, or news */
	bool is_relayed;       /* the response to an operation's command is not collected, but passed on */

	/* fe_imap_resume.c: */
	bool does_once;        /* it does a command once that is sent twice: fe_imap_once.c */
	bool takes_cyrus_ids;  /* its APPEND knows XCYRUSIDS */
	bool takes_cause;      /* it knows XCAUSE */
	bool takes_user_names; /* it knows XUSERNAMES */
	bool can_retract;      /* it removes copies on request: fe_imap_retract.h */
	bool can_follow;       /* it knows XFOLLOW */
	bool can_resume;       /* the backend gives tickets, and takes them */
	bool is_resuming;      /* its answer to that is awaited */
	bool has_news;         /* what comes is the literal of news; */
	struct buffer ticket;  /* the one for when the client has them */

	/* What goes there. */
	bool has_literal_plus; /* it takes literals of any size without being asked */
	struct buffer unsent;  /* a command that waits for its "+", from UNSENT_AT on */
	size_t unsent_at;

	/* What it was told without the client knowing. */
	unsigned features;       /* enum imap_feature: what it was told to enable */
	bool is_enabling;        /* its answer to that is awaited */
	bool is_swallowing;      /* of an UNSELECT nobody asked for, up to its tagged line */
	unsigned notify_version; /* of what it was told to notify of */
	unsigned notify_awaited; /* answers to that */
	bool is_watching;        /* for that: what it has to say is lost with it */
	bool wants_status;       /* it is to tell with that how all mailboxes are */
};

/* The session's connection to SERVER's present master, dialled if need be. NULL with WHY_R: it has none, or one that is
 * not worth dialling now. */
struct imap_link *imap_link_get(struct fe_imap *s, const char *server, const char **why_r);
/* The session has no use for it any more. */
void imap_link_drop(struct imap_link *l);
/* Send COMMAND, whose literals are all announced by "{n+}", as the backend can take it. */
void imap_link_command(struct imap_link *l, struct bytes command);
/* Have the backend enable what the client has enabled, before the next command goes there. */
void imap_link_enable(struct imap_link *l);
/* Have the backend leave its selected mailbox, quietly. */
void imap_link_unselect(struct imap_link *l);

/* What a session hears from a link. fe_imap_forward.c: it is ready; a segment or a piece of a literal came. */
void fe_imap_link_ready(struct fe_imap *s, struct imap_link *l);
void fe_imap_link_segment(struct fe_imap *s, struct imap_link *l, struct bytes segment, bool is_first,
                          bool has_literal);
void fe_imap_link_literal(struct fe_imap *s, struct imap_link *l, struct bytes piece);
/* fe_imap_resume.c: whether SEGMENT is a ticket, which is taken; news follow it or not. The news are complete. Whether
 * SEGMENT answers XRESUME, which is acted upon. */
bool fe_resume_is_ticket(struct imap_link *l, struct bytes segment, bool has_news);
void fe_resume_pass_news(struct imap_link *l);
bool fe_resume_is_answer(struct imap_link *l, struct bytes segment);
/* fe_imap_lost.c: the server says BYE; the connection has ended, by itself because of WHY, or because the session
 * dropped it. */
void fe_imap_link_bye(struct fe_imap *s, struct imap_link *l, const struct imap_response *r);
void fe_imap_link_lost(struct fe_imap *s, struct imap_link *l, const char *why);
void fe_imap_link_dropped(struct fe_imap *s, struct imap_link *l);

#endif
